//! Signed packages, and how a site's agent hands one to the installer. See `docs/design/site-updates.md`.
//!
//! | module | content |
//! |---|---|
//! | `version` | the order of Debian's versions (pure) |
//! | `statement` | what a signature says about a package, and whether a site may install that (pure) |
//! | `signature` | minisign's keys and signatures (pure) |
//! | `hash` | the hash by which the hub knows a package |
//! | `outcome` | how far an installation is, and why it failed (pure) |
//! | `handover` | the files through which the agent and the installer talk |

mod handover;
mod hash;
mod outcome;
mod signature;
mod statement;
mod version;

pub use handover::{Attempt, Health, InstallerStatus, Off, Places, Ready, Request};
pub use hash::{is_sha256, sha256};
pub use outcome::{Outcome, Refusal, State};
pub use signature::{Key, KeyError, Keys, Signature};
pub use statement::Statement;
pub use version::{Version, VersionError};

/// The only package that a site installs.
pub const SITE_PACKAGE: &str = "holdfast-site";
pub const PACKAGE_BYTES_MAX: u64 = 512 << 20;
pub const SIGNATURE_BYTES_MAX: u64 = 4 << 10;
/// How often a site tries one version. Each trial restarts its agent, so a hub must not be able to repeat it forever.
pub const TRIALS_MAX: u32 = 3;
