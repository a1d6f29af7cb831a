//! What somebody does to a test's own store who has the hub's keys, and all rights at the bucket.

use std::time::Duration;

use anyhow::Context;
use enroll::recovery_key::RecoveryKey;
use prost::Message;
use store::key_object::KeyObject;
use store::{IndexObject, Keyring};
use wire::RangeSet;

use super::{PREFIX, TestStore};

const BYPASS: (&str, &str) = ("x-amz-bypass-governance-retention", "true");

impl TestStore {
    /// Adds to each site's index that all its footage has expired.
    pub fn forge_expiry(&self) -> anyhow::Result<()> {
        let (keyring, objects) = (self.keyring()?, self.objects("index/")?);
        for of_site in objects.chunk_by(|one, next| one.name.split('/').nth(1) == next.name.split('/').nth(1))
        {
            let mut forged = IndexObject::default();
            for object in of_site {
                let read = IndexObject::open(&keyring, &object.name, &self.read(&object.name)?)?;
                forged = IndexObject { ledgers: [forged.ledgers, read.ledgers.clone()].concat(), ..read };
            }
            for update in &mut forged.ledgers {
                update.expired = RangeSet::from(0..update.next()).to_proto();
            }
            let folder =
                of_site[of_site.len() - 1].name.rsplit_once('/').context("an index object has a folder")?.0;
            let name = format!("{folder}/{:017}-{:016x}", wire::clock::wall().0, 0xbad);
            self.write_locked(&name, &keyring.seal_object(&name, &forged.encode_to_vec()))?;
        }
        Ok(())
    }

    /// Tries to unlock and remove every version. Then it overwrites every other object and deletes the rest, except for forgeries,
    /// and adds objects that would confuse a hub. Returns the names of the versions that it could remove.
    pub fn destroy(&self) -> anyhow::Result<Vec<String>> {
        let (client, mut removed) = (self.client()?, Vec::new());
        let soon = date(Duration::from_secs(2))?;
        let shorter = format!(
            "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{soon}</RetainUntilDate></Retention>"
        );
        for version in self.versions("")?.iter().filter(|version| !version.name.ends_with("0bad")) {
            let (key, id) = (format!("{PREFIX}/{}", version.name), ("versionId", version.id.as_str()));
            let _ = client.call("PUT", &key, &[("retention", ""), id], &[BYPASS], shorter.as_bytes());
            if client.call("DELETE", &key, &[id], &[BYPASS], &[]).is_ok() && !version.is_marker {
                removed.push(version.name.clone());
            }
        }
        for (number, object) in
            self.objects("")?.iter().enumerate().filter(|(_, one)| !one.name.ends_with("0bad"))
        {
            if number % 3 != 0 {
                self.write_locked(&object.name, b"pay up")?;
            }
            if number % 3 != 1 {
                self.delete(&object.name)?;
            }
        }
        for name in [format!("hub/{}-{:016x}/{:016}-1-1", u64::MAX, 1, 1), "keys/odd \u{1}+name".to_owned()] {
            self.write_locked(&name, b"pay up")?;
        }
        Ok(removed)
    }

    /// So that nobody can take it away again.
    fn write_locked(&self, name: &str, bytes: &[u8]) -> anyhow::Result<()> {
        let until = date(Duration::from_secs(86_400))?;
        let lock =
            [("x-amz-object-lock-mode", "COMPLIANCE"), ("x-amz-object-lock-retain-until-date", &until)];
        self.client()?.call("PUT", &format!("{PREFIX}/{name}"), &[], &lock, bytes).map(drop)
    }

    /// The keys that every full node has.
    pub(super) fn keyring(&self) -> anyhow::Result<Keyring> {
        self.open_keys(self.objects("keys/")?.into_iter().map(|object| object.name))
    }

    /// The first key names the sites' folders, so a reader of footage must give the oldest first.
    pub fn open_keys(&self, names: impl Iterator<Item = String>) -> anyhow::Result<Keyring> {
        let recovery = RecoveryKey::read(&self.recovery_key_file())?.opening_key();
        let (mut installation, mut keys) = (String::new(), Vec::new());
        for name in names {
            let bytes = self.read(&name)?;
            let Some(object) = KeyObject::parse(&bytes) else { continue };
            let Some(key) = object.open(&name, &recovery) else { continue };
            installation = object.installation.to_owned();
            keys.push(key);
        }
        Keyring::new(installation, keys).context("the recovery key opens no key of the store")
    }
}

fn date(after: Duration) -> anyhow::Result<String> {
    Ok(jiff::Timestamp::from_second((wire::clock::wall() + after).0 / 1_000_000)?.to_string())
}
