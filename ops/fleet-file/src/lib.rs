//! A fleet as a TOML file, and as a spreadsheet. `docs/guide/fleet-file.md` describes both.
//!
//! | module | holds |
//! |---|---|
//! | [`toml_file`] | reads and writes `fleet.toml` |
//! | [`sheet`] | reads and writes CSV |
//! | `upload` | reads either for the hub's API |
//! | `keys`, `networks`, `partner`, `value` | what each key means, in both forms |
//!
//! A reader reports all mistakes at once. No message repeats a value other than an id or a file's name, since a
//! password may have slipped into any place.

mod keys;
mod mistakes;
mod model;
mod networks;
mod partner;
pub mod sheet;
pub mod toml_file;
mod upload;
mod value;

pub use mistakes::{Mistake, Mistakes};
pub use model::{BYTES_MAX, CameraPath, FleetFile, PasswordSource, read_bytes};
pub use upload::read_upload;
