//! Links with a password.
//!
//! The password is the last part of the link's secret, which its address lacks. So nothing more is stored, and no release can
//! give the case without it. It is drawn at random, with 60 bits: nobody can guess it, and so nobody has to be locked out.

use axum::response::Response;

use super::markup::{LINK_HEAD, Page};
use crate::http::html;

pub(super) const SECRET_KIND: &str = "hfcase";
const LOCKED_KIND: &str = "hflock";
/// Crockford's, which has no letters that are mistaken for digits.
const ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
const CHARACTERS: usize = 12;

pub(super) struct LockedSecret {
    /// What stands in the address.
    pub(super) locked: String,
    pub(super) password: String,
}

impl LockedSecret {
    pub(super) fn instead_of(secret: &str) -> Self {
        let letters =
            wire::clock::random_id().map(|byte| char::from(ALPHABET[usize::from(byte) % ALPHABET.len()]));
        let groups: Vec<_> = letters[..CHARACTERS].chunks(4).map(String::from_iter).collect();
        let kept = secret.get(SECRET_KIND.len()..secret.len() - CHARACTERS).unwrap_or_default();
        Self { locked: format!("{LOCKED_KIND}{kept}"), password: groups.join("-") }
    }

    /// The password may be typed in any case, and with anything between its groups.
    pub(super) fn secret(&self) -> String {
        let typed = self.password.to_ascii_uppercase().replace('O', "0").replace(['I', 'L'], "1");
        let letters = typed.replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
        format!("{SECRET_KIND}{}{letters}", self.locked.trim_start_matches(LOCKED_KIND))
    }
}

pub(super) fn is_locked(secret: &str) -> bool {
    secret.starts_with(LOCKED_KIND)
}

/// It is the same for every such address, and so tells a stranger nothing.
pub(super) fn form(was_refused: bool) -> Response {
    let mut page = Page::default();
    page.markup(LINK_HEAD);
    page.markup("<title>This link has a password</title>\n<main class=\"locked\">\n<h1>This link has a password</h1>\n");
    if was_refused {
        page.warning("This password doesn't open the link. If it is right, the link is incomplete or its case was deleted.");
    }
    page.markup(include_str!("../../../verifier/link/password.html"));
    html::response_with_form(page.html())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_read_as_people_type_what_they_hear() {
        let secret = |password: &str| {
            LockedSecret { locked: "hflock_a".to_owned(), password: password.to_owned() }.secret()
        };
        assert_eq!([secret("01K7-QM2X-1000"), secret(" olk7 qm2x–IOOO\n")], ["hfcase_a01K7QM2X1000"; 2]);
        let drawn = access::Secret::new(SECRET_KIND);
        let new = LockedSecret::instead_of(drawn.reveal());
        assert!(is_locked(&new.locked) && new.secret().len() == drawn.reveal().len());
    }
}
