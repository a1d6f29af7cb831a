//! Turns the footage of one archive into what viewers get: live pictures, playlists, exports and stills.
//!
//! It knows neither the protocol that carries them nor who asks: it is given the times that may be seen.
//! Functions that aren't `async` read files and the
//! index, so a server calls them on blocking threads, and limits how many run at once.

mod edges;
mod error;
pub mod export;
pub mod feed;
pub mod ffmpeg;
mod footage;
pub mod hls;
#[cfg(test)]
mod lead_in_tests;
pub mod live;
pub mod masking;
mod playlist;
mod recordings;
pub mod still;
#[cfg(test)]
mod tests;
pub mod transcoder;

pub use error::PlaybackError;
pub use footage::StreamFootage;
