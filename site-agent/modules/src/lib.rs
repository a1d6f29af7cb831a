//! Runs analytic modules on the video of cameras.
