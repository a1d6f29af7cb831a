//! What the stages of a path pass to each other.

/// A packet in transit, with the random draws made on its arrival.
pub(crate) struct Item<P> {
    pub(crate) number: u64,
    pub(crate) bytes: u32,
    pub(crate) jitter_draw: u64,
    pub(crate) reordered: bool,
    pub(crate) packet: P,
}
