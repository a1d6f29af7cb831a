//! Live video: one stream as an endless MP4, or a camera as a tile that follows its best source (`docs/design/video.md`).

mod footage;
pub(crate) mod partner;
mod sound;
mod source_muxer;
pub(crate) mod sources;
pub mod tile;
mod viewer;

pub use footage::LiveFootage;
pub use viewer::Viewer;
