//! The data that a [`crate::world::World`] is made of. It knows neither the world nor its events, so that both can
//! contain it. The modules that handle events, such as [`crate::place`] and [`crate::control`], change it.

pub mod archive;
pub mod conn;
pub mod control;
pub mod place;
pub mod store;
pub mod vault;
pub mod watched;
