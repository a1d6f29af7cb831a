//! Reads archives and explains them: what was recorded when, and why not. It changes nothing.
//!
//! | module | content |
//! |---|---|
//! | [`Timeline`] | the timeline of a stream with each of its segments, for playing and exporting |
//! | [`Overview`] | a timeline without its single segments, which is cheap also for months |
//! | [`coverage`] | decides for each time which recording is shown, or why there is none; pure |
//! | [`others`] | reads the archives of several hub nodes as if they were one |
//! | [`availability()`] | how much footage of a range is at the hub, at the site, or gone |
//! | [`runs`] | finds out which runs of a recorder have recorded a stream, and how they ended |
//! | `facts` | reads what an archive knows about a stream, and merges what several archives know |
//! | `condensed`, `borders` | join adjoining segments into one recording; split it where another archive knows of a loss |
//! | `writer` | what a gap or a deletion means, by who has written its entry |
//! | [`RunFootage`] | what each run has recorded of a range, so that an export can choose among them |
//! | [`MisdatedFootage`] | footage that is stored under a wrong time, because its recorder's clock was wrong |

mod availability;
mod borders;
mod condensed;
pub mod coverage;
#[cfg(test)]
mod disk_tests;
mod doubted;
mod facts;
#[cfg(test)]
mod origin_tests;
pub mod others;
mod overview;
mod recorders;
pub mod runs;
mod timeline;
mod writer;

pub use availability::{Availability, SegmentLocation, availability, locate_segments};
pub use doubted::MisdatedFootage;
pub use facts::TimelineContext;
use facts::{Detail, FactsQuery, StreamFacts};
pub use overview::{Overview, overview, recorded_periods};
pub use recorders::RunFootage;
pub use timeline::{Timeline, condensed_history, timeline};
