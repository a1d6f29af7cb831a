//! The module's decisions, on drawn scenes, and its use of ffmpeg.

mod decoding;
mod movement;
mod stage;
mod tamper;
