//! Squid in front of sites and of the object store, and nginx in front of a hub. Both are the real programs.

mod behind_nginx;
mod nginx;
mod squid;
mod through_squid;
