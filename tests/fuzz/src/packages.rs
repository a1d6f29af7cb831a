//! What a site reads about a package: its signature with the statement, and pinned keys.

use update::{Keys, Signature, Statement, Version};

/// A signature of four lines, then the keys. The package is empty.
pub(crate) fn signatures(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    for statement in text.lines().filter_map(|line| line.parse::<Statement>().ok()) {
        assert_eq!(statement.to_string().parse().as_ref(), Ok(&statement));
        assert!(statement.may_replace(&statement).is_err());
    }
    let versions: Vec<Version> = text.split([' ', '=', '\n']).filter_map(|word| word.parse().ok()).collect();
    for [one, other] in versions.array_windows() {
        assert_eq!(one.cmp(other), other.cmp(one).reverse());
    }
    let keys = text.lines().skip(4).collect::<Vec<_>>().join("\n").parse::<Keys>().unwrap_or_default();
    Signature::parse(input).is_ok_and(|signature| {
        let _ = signature.sha256();
        keys.know(&signature).is_ok() && keys.verify(&signature, [].as_slice()).is_ok()
    })
}
