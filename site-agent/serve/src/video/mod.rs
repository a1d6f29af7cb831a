//! Routes for pictures: live, recorded, still and exported.

pub(crate) mod export;
pub(crate) mod exports;
pub(crate) mod hls;
pub(crate) mod live;
pub(crate) mod still;
pub(crate) mod verifier;
