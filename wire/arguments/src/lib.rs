//! The command lines of the daemons. They are kept apart from the daemons, so that `holdfast` can write their manual pages
//! without containing them.

pub mod gateway;
pub mod hub;
pub mod site;
pub mod verify;
