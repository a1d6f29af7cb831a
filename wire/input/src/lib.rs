//! Reads what people type, paste and save. Every command, configuration key and API parameter uses these readers, and
//! `docs/guide/input.md` lists their forms.
//!
//! A reader doesn't guess: it refuses what has two meanings, and spells each of them. Only where a daemon has stored such a
//! spelling does it keep its meaning. No error or note repeats a password.

pub mod address;
pub mod address_range;
pub mod amount;
pub mod crypto;
pub mod duration;
pub mod file;
pub mod hours;
pub mod number;
pub mod pasted;
pub mod pem;
pub mod proxy;
pub mod secret;
pub mod time;
pub mod url;
pub mod zone;

/// A value, and what to tell the person who may have meant another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Noted<T> {
    pub value: T,
    pub notes: Vec<String>,
}

impl<T> Noted<T> {
    pub fn sure(value: T) -> Self {
        Self { value, notes: Vec::new() }
    }

    /// The value, after giving each note to `tell`.
    pub fn tell(self, tell: impl FnMut(String)) -> T {
        self.notes.into_iter().for_each(tell);
        self.value
    }
}
