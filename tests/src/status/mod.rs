//! An outside observer that continuously checks the reported state of cameras against reality.
//!
//! | file | content | must not know |
//! |---|---|---|
//! | `files` | which recordings grow, and whether the recorder is running | the reported state |
//! | `answers` | the output of `status`, `why`, `coverage` and the metrics | the actual state |
//! | `history` | both over time, and whether they agree (pure) | processes, files, commands |
//! | `observer` | the polling thread | the injected faults |

mod answers;
mod files;
mod history;
mod observer;

pub use answers::Hub;
pub use files::{ObservedSite, WatchedArchive};
pub use history::{Answer, History, Recorder, Source};
pub use observer::Observer;
