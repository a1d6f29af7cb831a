//! Compares the ZIP files that different nodes serve for one case.

/// A case's ZIP file without its last member, which is the verifier of the release that serves it.
pub fn without_verifier(zip: &[u8]) -> &[u8] {
    &zip[..zip.windows(4).rposition(|bytes| bytes == b"PK\x03\x04").unwrap_or(zip.len())]
}
