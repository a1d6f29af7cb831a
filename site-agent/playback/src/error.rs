//! Why a playlist, a segment or a picture can't be made.

use archive::ArchiveError;

use crate::export::ExportError;
use crate::footage::OutOfSight;

/// The texts are meant for the viewer.
#[derive(Debug, thiserror::Error)]
pub enum PlaybackError {
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    NothingRecorded(String),
    #[error("{0}")]
    TooLarge(&'static str),
    /// The viewer has reached a limit that applies to each viewer.
    #[error("{0}")]
    ViewerLimit(String),
    #[error(transparent)]
    OutOfSight(#[from] OutOfSight),
    /// Trying again may help.
    #[error("{0}")]
    Busy(String),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Export(#[from] ExportError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}
