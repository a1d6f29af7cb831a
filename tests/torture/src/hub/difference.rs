//! Where two JSON values differ. Pure.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

const SHOWN_MAX: usize = 6;
const QUOTE_CHARS: usize = 240;

#[derive(Debug, PartialEq)]
pub(super) struct Difference {
    /// Such as `.sites[1].state`.
    place: String,
    /// `None` is a member that is absent.
    sides: [Option<Value>; 2],
}

/// Skips the places for which `is_left_out` holds.
pub(super) fn differences(sides: [&Value; 2], is_left_out: &dyn Fn(&str) -> bool) -> Vec<Difference> {
    below(String::new(), sides.map(Some), is_left_out)
}

fn below(place: String, sides: [Option<&Value>; 2], is_left_out: &dyn Fn(&str) -> bool) -> Vec<Difference> {
    match sides {
        _ if is_left_out(&place) => Vec::new(),
        [Some(Value::Object(left)), Some(Value::Object(right))] => {
            let keys: BTreeSet<_> = left.keys().chain(right.keys()).collect();
            let of =
                |key: &String| below(format!("{place}.{key}"), [left.get(key), right.get(key)], is_left_out);
            keys.into_iter().flat_map(of).collect()
        }
        [Some(Value::Array(left)), Some(Value::Array(right))] => {
            let of = |at: usize| below(format!("{place}[{at}]"), [left.get(at), right.get(at)], is_left_out);
            (0..left.len().max(right.len())).flat_map(of).collect()
        }
        [left, right] if left == right => Vec::new(),
        _ => vec![Difference { place, sides: sides.map(Option::<&Value>::cloned) }],
    }
}

/// The first few, for a person.
pub(super) fn summary(differences: &[Difference]) -> String {
    let shown: Vec<_> = differences.iter().take(SHOWN_MAX).map(Difference::to_string).collect();
    format!("{} differences: {}", differences.len(), shown.join("; "))
}

impl Difference {
    /// Whether the second side names one of these where the first doesn't.
    pub(super) fn newly_names(&self, names: &[&str]) -> bool {
        let [before, now] =
            self.sides.each_ref().map(|side| side.as_ref().map(Value::to_string).unwrap_or_default());
        names.iter().any(|name| now.contains(name) && !before.contains(name))
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quote = |side: &Option<Value>| match side {
            Some(value) => value.to_string().chars().take(QUOTE_CHARS).collect(),
            None => "absent".to_owned(),
        };
        write!(f, "{} is {} / {}", self.place, quote(&self.sides[0]), quote(&self.sides[1]))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_difference_names_its_place_unless_it_is_left_out() {
        let left = json!({ "now": 1, "sites": [{ "now": 2, "state": "recording" }], "next": null });
        let right = json!({ "now": 3, "sites": [{ "state": "on hub-1" }, 4] });
        let found = differences([&left, &right], &|place| place.ends_with(".now"));
        assert_eq!(
            summary(&found),
            r#"3 differences: .next is null / absent; .sites[0].state is "recording" / "on hub-1"; .sites[1] is absent / 4"#
        );
        assert_eq!(found.iter().filter(|one| one.newly_names(&["hub-1"])).count(), 1);
        assert_eq!(differences([&left, &left], &|_| false), []);
    }
}
