//! How hub nodes send each other the parts of a history that have no serialization of their own.

pub(super) mod cause {
    use serde::{Deserialize, Deserializer, Serializer};
    use wire::proto::GapCause;

    pub(crate) fn serialize<S: Serializer>(cause: &GapCause, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_i32((*cause).into())
    }

    /// Reads a cause that only a later release knows as unspecified, as it would be read in an entry.
    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<GapCause, D::Error> {
        Ok(GapCause::try_from(i32::deserialize(from)?).unwrap_or_default())
    }
}

pub(super) mod ranges {
    use std::ops::Range;

    use serde::{Deserialize, Deserializer, Serializer};
    use wire::RangeSet;

    pub(crate) fn serialize<S: Serializer>(ranges: &RangeSet, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(ranges.iter())
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<RangeSet, D::Error> {
        Ok(Vec::<Range<u64>>::deserialize(from)?.into_iter().collect())
    }
}
