//! The rule for shares. Pure.

use std::fmt;

#[derive(Clone, Copy, Debug)]
pub struct SharedLimit {
    /// In the plural, for messages.
    what: &'static str,
    max: u64,
    caller_max: u64,
}

/// As text it names the limit. What to do about it is for its user to add.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Refusal {
    what: &'static str,
    max: u64,
    /// The caller and his share, if it is that which he has used up.
    own: Option<(String, u64)>,
}

impl SharedLimit {
    pub const fn new(what: &'static str, max: u64) -> Self {
        Self { what, max, caller_max: u64::MAX }
    }

    /// No caller gets more than this, even if he is alone.
    #[must_use]
    pub const fn for_one_caller(self, caller_max: u64) -> Self {
        Self { caller_max, ..self }
    }

    /// Whether `caller` may have `amount` more. `used` is what there is already, with whose it is.
    pub fn admit(
        &self,
        caller: &str,
        amount: u64,
        used: impl IntoIterator<Item = (impl AsRef<str>, u64)>,
    ) -> Result<(), Refusal> {
        let (mut wanted, mut left) = (amount, self.max);
        for (owner, amount) in used {
            match owner.as_ref() == caller {
                true => wanted = wanted.saturating_add(amount),
                false => left = left.saturating_sub(amount),
            }
        }
        let for_others = left / 10;
        let share = (left - for_others).min(self.caller_max);
        match wanted {
            _ if wanted <= share => Ok(()),
            _ if wanted > left && wanted <= self.caller_max => Err(self.full()),
            _ => Err(self.beyond_share(caller, share)),
        }
    }

    pub(super) fn full(&self) -> Refusal {
        Refusal { what: self.what, max: self.max, own: None }
    }

    pub(super) fn beyond_share(&self, caller: &str, share: u64) -> Refusal {
        Refusal { own: Some((caller.to_owned(), share)), ..self.full() }
    }
}

impl Refusal {
    /// Whether it is the caller's share that is used up, rather than the whole limit.
    pub fn is_own(&self) -> bool {
        self.own.is_some()
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, max, own } = self;
        match own {
            Some((caller, share)) => {
                write!(f, "{caller} has used up a share of {share} of the {max} {what} that all callers have")
            }
            None => write!(f, "the limit of {max} {what} is reached"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Each caller in turn takes all that he can.
    fn greedy(limit: SharedLimit) -> [u64; 4] {
        let (names, mut taken) = (["a", "b", "c", "d"], [0; 4]);
        for (index, name) in names.into_iter().enumerate() {
            while limit.admit(name, 1, names.into_iter().zip(taken)).is_ok() {
                taken[index] += 1;
            }
        }
        taken
    }

    #[test]
    fn a_caller_gets_nine_tenths_of_what_the_others_leave() {
        let limit = SharedLimit::new("exports", 100);
        assert_eq!(greedy(limit), [90, 9, 1, 0]);
        assert_eq!(greedy(limit.for_one_caller(40)), [40, 40, 18, 2]);
        let refusal = |used: [(&str, u64); 2]| limit.admit("a", 1, used).unwrap_err().to_string();
        assert_eq!(
            refusal([("a", 90), ("b", 0)]),
            "a has used up a share of 90 of the 100 exports that all callers have"
        );
        assert_eq!(refusal([("b", 91), ("c", 9)]), "the limit of 100 exports is reached");
    }

    proptest! {
        #[test]
        fn one_caller_leaves_room_and_all_together_keep_the_limit(max in 10..2000u64) {
            let taken = greedy(SharedLimit::new("things", max));
            prop_assert!(taken[0] * 10 >= max * 9 && taken[1] > 0 && taken.iter().sum::<u64>() <= max);
        }
    }
}
