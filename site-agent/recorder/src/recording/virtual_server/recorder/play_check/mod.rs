//! Decodes a second of the recording now and then, so that a stream which counts as recorded also plays.

mod decoder;
mod schedule;

use bytes::Bytes;
use media::SegmentPart;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use super::RecorderContext;
use decoder::Piece;
use schedule::Schedule;

/// A process decodes one piece at a time. A stream that finds it busy tries again at its next keyframe.
static DECODER: Semaphore = Semaphore::const_new(1);

pub(super) struct PlayCheck {
    runtime: Option<Handle>,
    /// `None` before the first segment.
    schedule: Option<Schedule>,
    /// Of the open segment, with its hash.
    header: (Bytes, [u8; 32]),
}

impl PlayCheck {
    /// Outside a runtime it does nothing.
    pub(super) fn new() -> Self {
        Self { runtime: Handle::try_current().ok(), schedule: None, header: Default::default() }
    }

    /// For each part that was written. It never waits.
    pub(super) fn handle_part(&mut self, context: &RecorderContext, part: &SegmentPart) {
        if part.part == 0 {
            self.header = (part.data.clone(), part.running_hash);
        }
        let Some(runtime) = self.runtime.as_ref().filter(|_| part.key) else { return };
        let (now, observer) = (wire::clock::now(), context.status.lock().observer.clone());
        let schedule = self.schedule.get_or_insert_with(|| Schedule::new(now));
        let ((header, hash), is_failing) = (&self.header, observer.fails_to_decode());
        if schedule.is_due(now, *hash, is_failing)
            && let Ok(turn) = DECODER.try_acquire()
            && let Some(piece) = Piece::of(header, &part.data)
        {
            schedule.note_trial(now, *hash, is_failing);
            let (site, stream) = (context.site.clone(), context.ledger.stream.clone());
            runtime.spawn(async move {
                match piece.flaws().await {
                    Ok(flaws) => {
                        if let Some(why) = flaws.unplayable.as_ref().filter(|_| !is_failing) {
                            tracing::error!(%site, %stream, why, "the camera's recording doesn't play");
                        }
                        observer.set_decoded(flaws);
                    }
                    Err(error) => tracing::info!(%site, %stream, %error, "ffmpeg can't check whether the recording plays"),
                }
                drop(turn);
            });
        }
    }
}
