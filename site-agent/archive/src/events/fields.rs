//! The rows with the fields of events. They stand apart from the events' own rows, which earlier releases must be able to read.

use api::events::{Condition, FieldValue, Fields, amounts_in};

use super::row::Reader;

/// Pairs of a kind and a field in one hour. An hour with more is never skipped.
const RANGES_MAX: usize = 64;

/// The fields of one event, read without copying.
#[derive(Clone, Copy)]
pub(crate) struct FieldRow<'a>(pub(crate) &'a [u8]);

struct Field<'a> {
    name: &'a str,
    is_number: bool,
    value: &'a str,
}

impl<'a> FieldRow<'a> {
    pub(crate) fn encode(fields: &Fields) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (name, value) in fields {
            put_name(&mut bytes, name);
            bytes.push(matches!(value, FieldValue::Number(_)).into());
            put_name(&mut bytes, &value.to_string());
        }
        bytes
    }

    fn each(self) -> impl Iterator<Item = Field<'a>> {
        let mut rest = Reader(self.0);
        std::iter::from_fn(move || {
            Some(Field { name: rest.name()?, is_number: rest.take()? == [1], value: rest.name()? })
        })
    }

    pub(crate) fn to_fields(self) -> Fields {
        let read = |Field { name, is_number, value }: Field<'_>| {
            let number = value.parse().ok().filter(|_| is_number);
            (name.to_owned(), number.map_or_else(|| FieldValue::Text(value.to_owned()), FieldValue::Number))
        };
        self.each().map(read).collect()
    }

    pub(crate) fn meets(self, conditions: &[Condition]) -> bool {
        conditions.iter().all(|condition| {
            self.each()
                .find(|field| field.name == condition.field)
                .is_some_and(|field| condition.is_met_by(field.value))
        })
    }
}

/// Which fields the events of a camera's hour have, by kind, with their least and greatest numbers.
#[derive(Default)]
pub(crate) struct FieldRanges<'a>(Vec<FieldRange<'a>>);

struct FieldRange<'a> {
    kind: &'a str,
    name: &'a str,
    least: f64,
    most: f64,
}

/// The first range of a row whose numbers include amounts such as `60,00 €`. The numbers of a row without it can't rule out
/// a match.
const WITH_AMOUNTS: FieldRange<'static> = FieldRange { kind: "", name: "", least: 0.0, most: 0.0 };

impl<'a> FieldRanges<'a> {
    pub(crate) fn add(&mut self, kind: &'a str, row: FieldRow<'a>) {
        if self.0.is_empty() {
            self.0.push(WITH_AMOUNTS);
        }
        for Field { name, value, .. } in row.each() {
            let (least, most) = amounts_in(value)
                .map_or((f64::INFINITY, f64::NEG_INFINITY), |[one, other]| (one.min(other), one.max(other)));
            if let Some(known) = self.0.iter_mut().find(|known| (known.kind, known.name) == (kind, name)) {
                (known.least, known.most) = (known.least.min(least), known.most.max(most));
            } else if self.0.len() <= RANGES_MAX {
                self.0.push(FieldRange { kind, name, least, most });
            }
        }
    }

    /// No `kinds` stand for all.
    pub(crate) fn may_meet(&self, kinds: &[String], conditions: &[Condition]) -> bool {
        let has_amounts = self.0.first().is_some_and(|first| first.name == WITH_AMOUNTS.name);
        let may_be_met = |condition: &Condition| {
            self.0.iter().any(|range| {
                range.name == condition.field
                    && (kinds.is_empty() || kinds.iter().any(|kind| kind == range.kind))
                    && (!has_amounts || condition.may_be_met_within(range.least, range.most))
            })
        };
        self.0.len() > RANGES_MAX || conditions.iter().all(may_be_met)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for FieldRange { kind, name, least, most } in &self.0 {
            put_name(&mut bytes, kind);
            put_name(&mut bytes, name);
            bytes.extend([least.to_be_bytes(), most.to_be_bytes()].concat());
        }
        bytes
    }

    pub(crate) fn decode(value: &'a [u8]) -> Option<Self> {
        let (mut rest, mut ranges) = (Reader(value), Vec::new());
        while !rest.0.is_empty() {
            let (kind, name) = (rest.name()?, rest.name()?);
            let [least, most] = [rest.take()?, rest.take()?].map(f64::from_be_bytes);
            ranges.push(FieldRange { kind, name, least, most });
        }
        Some(Self(ranges))
    }
}

/// A record with a longer name or value fails its check.
fn put_name(bytes: &mut Vec<u8>, name: &str) {
    bytes.push(name.len() as u8);
    bytes.extend(name.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hour_is_skipped_only_if_none_of_its_amounts_can_match() {
        let may_meet =
            |ranges: &FieldRanges<'_>, condition: &str| ranges.may_meet(&[], &[condition.parse().unwrap()]);
        let row =
            FieldRow::encode(&Fields::from([("total".to_owned(), FieldValue::Text("60,00 €".to_owned()))]));
        let mut ranges = FieldRanges::default();
        ranges.add("sale", FieldRow(&row));
        assert!(may_meet(&ranges, "total>50") && !may_meet(&ranges, "total>60"));

        // Release 0.6.0 wrote this for an hour with the totals 5 and `60,00 €`.
        let mut ranges = FieldRanges(vec![FieldRange { kind: "sale", name: "total", least: 5.0, most: 5.0 }]);
        assert!(may_meet(&ranges, "total>50") && !may_meet(&ranges, "cashier=7"));
        ranges.add("sale", FieldRow(&row));
        assert!(may_meet(&ranges, "total>60"));
    }
}
