//! What a site says about the encryption of its disks.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::human;
use super::problem::{Problem, ProblemKind as Kind};

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SiteEncryption {
    /// Of the recovery key. Null while new footage is plain.
    pub fingerprint: Option<String>,
    /// The fingerprint of the hub's newer key, while new footage is still encrypted for the one that it has replaced.
    #[serde(default)]
    pub replaced_by: Option<String>,
    /// Why new footage is plain although it shouldn't be.
    pub waits_for: Option<String>,
    /// An estimate of the recordings that aren't encrypted. Null until it is made.
    pub plain_bytes: Option<u64>,
    /// A hold keeps some of them from ageing out.
    #[serde(default)]
    pub plain_is_held: bool,
    /// An estimate of the recordings whose keys this machine lacks.
    pub locked_bytes: u64,
    /// Why the hub gives no keys back, as it last said.
    pub obstacle: Option<String>,
    /// The swap space on a disk, to which the system may write keys and pictures.
    pub swap: Option<String>,
    /// The agent's own memory can't be swapped, so only the pictures in ffmpeg and modules can.
    #[serde(default)]
    pub memory_is_locked: bool,
}

impl SiteEncryption {
    pub(super) fn problems(&self) -> Vec<Problem> {
        let mut all = Vec::new();
        if let Some(why) = &self.waits_for {
            all.push(Problem::new(Kind::NotEncrypting, "", "new footage is not encrypted", why));
        } else if self.fingerprint.is_none() {
            all.push(Problem::new(
                Kind::PlainFootage,
                "",
                "encryption is turned off",
                "site.toml has archive.encrypt = false",
            ));
        } else if self.plain_is_held {
            let what = "footage that is not encrypted is held";
            all.push(Problem::new(Kind::PlainFootage, "", what, "it is from before encryption began"));
        }
        if let Some(newer) = &self.replaced_by {
            let what = "new footage is encrypted for a recovery key that was replaced";
            let why = format!("the hub has recovery_fingerprint = \"{newer}\"");
            all.push(Problem::new(Kind::EncryptingForOldKey, "", what, &why));
        }
        if let Some(swap) = self.swap.as_ref().filter(|_| self.fingerprint.is_some()) {
            let exposed = if self.memory_is_locked { "pictures" } else { "keys and pictures" };
            let what = format!("{exposed} may be swapped to a disk");
            all.push(Problem::new(Kind::PlainFootage, "swap", what, swap));
        }
        if self.locked_bytes > 0 {
            let what = format!("about {} of footage is locked", human::bytes(self.locked_bytes));
            let why = self.obstacle.as_deref().unwrap_or("the hub hasn't given its keys back yet");
            all.push(Problem::new(Kind::FootageLocked, "", what, why));
        } else if let Some(why) = self.obstacle.as_ref().filter(|_| self.waits_for.is_none()) {
            all.push(Problem::new(Kind::KeysWithheld, "", "the hub would give no keys back", why));
        }
        all
    }
}
