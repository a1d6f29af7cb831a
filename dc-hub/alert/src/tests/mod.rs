//! From the status of a hub to the messages of a rule, in virtual time.

mod folding;
mod quiet;
mod reported;
mod timing;
mod world;
