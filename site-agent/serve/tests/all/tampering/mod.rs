//! Signed exports, genuine and tampered with, in both verifiers.

mod cut_copy;
mod masked;
mod page;
mod seeds;
mod seekable;
mod verdicts;
mod ways;
mod workshop;
