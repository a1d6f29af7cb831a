//! From the status of a hub to the messages of a rule, in virtual time.

mod folding;
mod quiet;
mod timing;
mod world;
