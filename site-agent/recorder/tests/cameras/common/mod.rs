//! Shared test helpers: simulated cameras, their logs, and a faulty network.
#![allow(dead_code)] // no test uses all of it

pub(crate) mod camera;
pub(crate) mod proxy;
