//! The footage that an export or a case lacks, as text.

use std::collections::BTreeSet;

use api::footage::LeftOut;

use super::table::{Table, cell};
use super::time::Clock;
use super::{colours, human};
use crate::client::clean;

/// A table of the times, and how to get them.
pub(super) fn describe(left_out: &[LeftOut], clock: &Clock) -> String {
    let mut table = Table::with_heading(&["left out", "time", "length", "why"]);
    for one in left_out {
        table.row([
            cell(&one.camera),
            cell(clock.show_range(one.from_us, one.to_us)),
            cell(human::duration(one.time().duration())),
            cell(&one.why),
        ]);
    }
    let advice = BTreeSet::from_iter(left_out.iter().map(|one| clean(&one.advice) + "\n"));
    table.render(colours()) + &String::from_iter(advice)
}
