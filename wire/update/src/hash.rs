//! The hash by which the hub knows a package.

use std::io::{self, Read};

use ring::digest::{Context, SHA256};

/// In lower-case hex, as `sha256sum` prints it.
pub fn sha256(mut package: impl Read) -> io::Result<String> {
    let (mut hash, mut buffer) = (Context::new(&SHA256), vec![0; 64 << 10]);
    loop {
        match package.read(&mut buffer) {
            Ok(0) => return Ok(hex::encode(hash.finish())),
            Ok(length) => hash.update(&buffer[..length]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Such a text is safe as the name of a file.
pub fn is_sha256(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}
