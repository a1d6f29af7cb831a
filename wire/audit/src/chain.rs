//! The chain of hashes through all lines of a log. Pure.

use blake3::Hash;

const HASH_CHARACTERS: usize = 64;

/// How far a log goes: the number of its lines, and the hash that stands in front of the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChainPosition {
    pub lines: u64,
    pub hash: Hash,
}

/// A line doesn't continue the ones before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenChain {
    /// The number of the line in its log, from 0.
    pub line: u64,
}

impl ChainPosition {
    /// Before the first line.
    pub const START: Self = Self { lines: 0, hash: Hash::from_bytes([0; 32]) };

    /// Puts the hash in front of a line, which must not contain a line feed.
    pub(crate) fn append(&mut self, text: &str, into: &mut String) {
        self.hash = self.next_hash(text);
        self.lines += 1;
        into.push_str(self.hash.to_hex().as_str());
        into.push(' ');
        into.push_str(text);
        into.push('\n');
    }

    /// Checks that a line comes next, and returns its text.
    pub(crate) fn accept<'a>(&mut self, line: &'a str) -> Result<&'a str, BrokenChain> {
        let broken = BrokenChain { line: self.lines };
        let (hash, text) = split(line).ok_or_else(|| broken.clone())?;
        if self.next_hash(text) != hash {
            return Err(broken);
        }
        *self = Self { lines: self.lines + 1, hash };
        Ok(text)
    }

    fn next_hash(&self, text: &str) -> Hash {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.hash.as_bytes()).update(text.as_bytes());
        hasher.finalize()
    }
}

/// The hash and the text of a line.
pub(crate) fn split(line: &str) -> Option<(Hash, &str)> {
    let (hash, text) = line.split_at_checked(HASH_CHARACTERS)?;
    Some((Hash::from_hex(hash).ok()?, text.strip_prefix(' ')?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_can_be_changed_removed_or_moved() {
        let (mut end, mut text) = (ChainPosition::START, String::new());
        for line in ["one", "two", "three"] {
            end.append(line, &mut text);
        }
        let check = |lines: &[&str]| {
            let mut position = ChainPosition::START;
            lines.iter().try_for_each(|line| position.accept(line).map(drop)).map(|()| position)
        };
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(check(&lines), Ok(end));
        assert_eq!(check(&[lines[0], lines[2]]), Err(BrokenChain { line: 1 }));
        assert_eq!(check(&[lines[1], lines[0]]), Err(BrokenChain { line: 0 }));
        let forged = lines[1].replace("two", "2");
        assert_eq!(check(&[lines[0], &forged, lines[2]]), Err(BrokenChain { line: 1 }));
        assert_eq!(check(&["", "ü".repeat(40).as_str()]), Err(BrokenChain { line: 0 }));
    }
}
