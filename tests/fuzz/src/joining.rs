//! What a machine and the hub read from each other while it joins or renews.

use enroll::certificate::{MachineCertificate, public_key_from_csr};
use enroll::token::Token;

pub(crate) fn joining(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let token = text.lines().next().unwrap_or_default().parse::<Token>();
    let finds_root = token.is_ok_and(|token| token.find_root_certificate(&text).is_some());
    finds_root | public_key_from_csr(&text).is_ok() | MachineCertificate::parse(&input.into()).is_ok()
}
