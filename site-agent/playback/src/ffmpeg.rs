//! Whether `ffmpeg` can do harm here: what it decodes comes from cameras, which may be in wrong hands.

use std::sync::LazyLock;

/// What an installed `ffmpeg` can do here although it shouldn't, and why. The first call finds out, and logs it.
pub fn sandbox_gaps() -> Option<&'static str> {
    static GAPS: LazyLock<Option<String>> = LazyLock::new(|| {
        sandbox::decoder_gaps()
            .inspect(|why| tracing::warn!(why, "ffmpeg, which decodes what cameras send, is not confined"))
    });
    sandbox::find_program("ffmpeg").and_then(|_| GAPS.as_deref())
}
