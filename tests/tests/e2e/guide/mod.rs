//! The pages that the guide lists under "Start here", command by command, on fresh machines with the packages.

mod branch;
mod first_page;
mod machines;
mod page;
mod shop;
mod walk;
