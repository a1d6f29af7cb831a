//! Reads a TOML file and environment variables, and reports everything that is wrong with them.
//!
//! 1. [`loader`] reads them into a *schema*, in which all keys are optional, and finds unknown keys and
//!    wrong types.
//! 2. [`check`] converts the schema to the typed configuration, and finds missing, invalid and
//!    contradictory values. Nothing is validated again after that.
//! 3. [`report`] prints the result, for people or scripts.
//!
//! Guarantees: all problems are reported at once, if possible. Each names the file (or environment
//! variable) and the key, and says what to do. Passwords are never printed.

pub mod check;
pub mod choices;
pub mod http;
pub mod identity;
pub mod keys;
pub mod loader;
pub mod proxy;
pub mod report;
pub mod source;
pub mod values;

pub use http::{HttpConfig, HttpSection, Network};
pub use identity::IdentityFiles;
pub use report::{ConfigProblem, ValidationResult, report};
pub use values::Secret;
