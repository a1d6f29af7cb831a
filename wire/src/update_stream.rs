//! What both ends of the stream for updates agree on. `docs/protocol.md` describes it.

/// The first byte, which tells it from the other streams that a node opens.
pub const STREAM_MARK: u8 = 1;
/// Behind everything else.
pub const PRIORITY: i32 = -30;
/// Only one piece is under way at a time, so this is all that a download can put into the queue of a site's line.
pub const PIECE_BYTES_MAX: u32 = 128 << 10;
pub const ORDER_BYTES_MAX: usize = 256 << 10;
pub const REPORT_BYTES_MAX: usize = 8 << 10;
