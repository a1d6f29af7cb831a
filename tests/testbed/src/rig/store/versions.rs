//! Buckets of MinIO that keep versions, and a look at those.

use std::path::Path;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use wire::UnixMicros;

use super::super::process::programs;
use super::s3::{self, Client, element};
use super::{PREFIX, StoreKind, TestStore};

const USER: &str = "hub-with-few-rights";
const GUIDE: &str = include_str!("../../../../../docs/guide/store-locks.md");

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketKind {
    Versioned,
    Lockable,
    /// Each new object is locked for a day.
    LockedByDefault,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredVersion {
    pub name: String,
    pub id: String,
    pub is_marker: bool,
    pub is_latest: bool,
}

impl TestStore {
    /// Whether MinIO and its client are installed. It says so if they aren't.
    pub fn can_have_versions() -> bool {
        ["minio", "minio-client"].into_iter().all(programs::has_tool)
    }

    pub fn with_versions(kind: BucketKind, rig_dir: &Path) -> anyhow::Result<Self> {
        let store = Self::launch(StoreKind::Minio, rig_dir, kind != BucketKind::Versioned)?;
        match kind {
            BucketKind::Versioned => {
                store.set("versioning", "VersioningConfiguration", "<Status>Enabled</Status>")?
            }
            BucketKind::Lockable => {}
            BucketKind::LockedByDefault => store.set(
                "object-lock",
                "ObjectLockConfiguration",
                "<ObjectLockEnabled>Enabled</ObjectLockEnabled>\
                 <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>",
            )?,
        }
        Ok(store)
    }

    /// Nodes that are configured afterwards have only the rights that the guide lists, except for `without`.
    pub fn restricted(mut self, without: &[&str]) -> anyhow::Result<Self> {
        let service = self.service.as_mut().context("a directory has no users")?;
        service.server.administer(&self.dir, &["user", "add", "store", USER, s3::SECRET])?;
        service.key_id = USER;
        self.set_rights(without)?;
        let attach = ["policy", "attach", "store", USER, "--user", USER];
        self.service.as_ref().context("a directory has no users")?.server.administer(&self.dir, &attach)?;
        Ok(self)
    }

    /// Changes what [`Self::restricted`] has left out.
    pub fn set_rights(&self, without: &[&str]) -> anyhow::Result<()> {
        let policy = GUIDE.split("```json").nth(1).and_then(|rest| rest.split("```").next());
        let policy = policy
            .context("the guide has no policy")?
            .replace("footage/hub/", &format!("{}/{PREFIX}/", s3::BUCKET));
        let mut policy: Value = serde_json::from_str(&policy)?;
        // MinIO allows the removal of versions with `s3:DeleteObject`, unless it is denied.
        let denial = |action| json!({ "Effect": "Deny", "Action": [action], "Resource": ["arn:aws:s3:::*"] });
        policy["Statement"]
            .as_array_mut()
            .context("a policy has statements")?
            .extend(without.iter().map(denial));
        let file = self.dir.join("policy.json");
        std::fs::write(&file, policy.to_string()).context("write the policy")?;
        let server = &self.service.as_ref().context("a directory has no users")?.server;
        server.administer(&self.dir, &["policy", "create", "store", USER, &file.to_string_lossy()])
    }

    /// Replaces a setting of the bucket, such as `lifecycle`.
    pub fn set(&self, setting: &str, root: &str, content: &str) -> anyhow::Result<()> {
        let document = format!("<{root}>{content}</{root}>");
        self.client()?.call("PUT", "", &[(setting, "")], &[], document.as_bytes()).map(drop)
    }

    /// Of the objects whose names begin with `prefix`.
    pub fn versions(&self, prefix: &str) -> anyhow::Result<Vec<StoredVersion>> {
        let (mut all, mut after, prefix) =
            (Vec::new(), <[String; 2]>::default(), format!("{PREFIX}/{prefix}"));
        loop {
            let query = [
                ("versions", ""),
                ("prefix", &prefix),
                ("key-marker", &after[0]),
                ("version-id-marker", &after[1]),
            ];
            let page = String::from_utf8(self.client()?.call("GET", "", &query, &[], &[])?)?;
            for (tag, is_marker) in [("<Version>", false), ("<DeleteMarker>", true)] {
                for row in page.split(tag).skip(1) {
                    let text = |name| element(row, name).with_context(|| format!("a version has no {name}"));
                    let name = text("Key")?[PREFIX.len() + 1..].to_owned();
                    let (id, is_latest) = (text("VersionId")?.to_owned(), text("IsLatest")? == "true");
                    all.push(StoredVersion { name, id, is_marker, is_latest });
                }
            }
            if element(&page, "IsTruncated") != Some("true") {
                return Ok(all);
            }
            let next = ["NextKeyMarker", "NextVersionIdMarker"]
                .map(|name| element(&page, name).unwrap_or_default().to_owned());
            ensure!(next != after, "the listing doesn't advance");
            after = next;
        }
    }

    /// Fails if it has no lock.
    pub fn locked_until(&self, version: &StoredVersion) -> anyhow::Result<UnixMicros> {
        let (key, query) =
            (format!("{PREFIX}/{}", version.name), [("retention", ""), ("versionId", &version.id)]);
        let answer = String::from_utf8(self.client()?.call("GET", &key, &query, &[], &[])?)?;
        let until: jiff::Timestamp =
            element(&answer, "RetainUntilDate").context("it has no lock")?.parse()?;
        Ok(UnixMicros(until.as_microsecond()))
    }

    pub(super) fn client(&self) -> anyhow::Result<Client> {
        Ok(self.service.as_ref().context("a directory has no versions")?.server.client())
    }
}
