//! The calls for versions and their locks.

use api::status::LockMode;
use object_store::{GetOptions, ObjectStore};
use percent_encoding::percent_decode_str;
use reqwest::Method;
use serde::Deserialize;
use wire::UnixMicros;

use super::S3;
use super::signed::{Call, CallError, encode_path, encode_value};
use super::upload::Lock;
use crate::bucket::history::Version;
use crate::error::StoreError;

/// Lets credentials that have the right override a lock of the mode governance.
const BYPASS: &str = "x-amz-bypass-governance-retention";

/// Where a listing goes on: a key and a version of it.
pub(in crate::bucket) type Cursor = (String, String);

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Page {
    encoding_type: String,
    is_truncated: bool,
    next_key_marker: String,
    next_version_id_marker: String,
    version: Vec<Row>,
    delete_marker: Vec<Row>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Row {
    key: String,
    version_id: String,
    is_latest: bool,
    last_modified: String,
    size: u64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Retention {
    mode: String,
    retain_until_date: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Versioning {
    status: String,
}

fn time(text: &str) -> Option<UnixMicros> {
    text.parse().ok().map(|time: jiff::Timestamp| UnixMicros(time.as_microsecond()))
}

impl S3 {
    /// Whether versioning is on, or was.
    pub(in crate::bucket) async fn says_versioned(&self) -> Result<bool, CallError> {
        let call = Call::new(Method::GET, "").query("versioning", "");
        Ok(!self.signer.read::<Versioning>(call).await?.status.is_empty())
    }

    /// The versions of the objects whose names begin with `prefix`, by name. Those of one name have the markers first.
    pub(in crate::bucket) async fn versions(
        &self,
        prefix: &str,
        after: Option<&Cursor>,
    ) -> Result<(Vec<(String, Version)>, Option<Cursor>), CallError> {
        let mut call = Call::new(Method::GET, "").query("versions", "").query("encoding-type", "url");
        call = call.query("prefix", &format!("{}{prefix}", self.prefix));
        if let Some((key, version)) = after {
            call = call.query("key-marker", key);
            call = if version.is_empty() { call } else { call.query("version-id-marker", version) };
        }
        let page: Page = self.signer.read(call).await?;
        let decoded = |key: &str| match page.encoding_type.as_str() {
            "url" => percent_decode_str(&key.replace('+', " ")).decode_utf8_lossy().into_owned(),
            _ => key.to_owned(),
        };
        let markers = page.delete_marker.iter().map(|row| (row, true));
        let mut versions = Vec::new();
        for (row, is_marker) in markers.chain(page.version.iter().map(|row| (row, false))) {
            let Some(name) = decoded(&row.key).strip_prefix(&self.prefix).map(str::to_owned) else {
                continue;
            };
            let modified =
                time(&row.last_modified).ok_or_else(|| self.signer.failed("a version has no time"))?;
            let (id, bytes) = (row.version_id.clone(), row.size);
            versions.push((name, Version { id, modified, is_marker, is_latest: row.is_latest, bytes }));
        }
        versions.sort_by(|(one, _), (other, _)| one.cmp(other));
        let next =
            page.is_truncated.then(|| (decoded(&page.next_key_marker), page.next_version_id_marker.clone()));
        if next.as_ref().is_some_and(|next| next.0.is_empty() || Some(next) == after) {
            return Err(self.signer.failed("its listing of versions doesn't advance").into());
        }
        Ok((versions, next))
    }

    pub(in crate::bucket) async fn get_version(
        &self,
        name: &str,
        id: &str,
    ) -> Result<bytes::Bytes, StoreError> {
        let (path, version) = (self.path(name)?, Some(id.to_owned()));
        self.download(name, self.client.get_opts(&path, GetOptions { version, ..Default::default() })).await
    }

    /// The id of the version that a GET would return. `None` if the server names none.
    pub(in crate::bucket) async fn current_version(&self, name: &str) -> Result<Option<String>, CallError> {
        Ok(self.signer.send(self.call(Method::HEAD, name)).await?.version())
    }

    /// Removes a version for good. Without one, a marker hides the object.
    pub(in crate::bucket) async fn remove(&self, name: &str, version: Option<&str>) -> Result<(), CallError> {
        let key = format!("{}{name}", self.prefix);
        let call = match key.split('/').all(|part| ![".", ".."].contains(&part)) {
            true => version
                .into_iter()
                .fold(self.call(Method::DELETE, name), |call, id| call.query("versionId", id)),
            // Somebody else has chosen that name. In an address, `a/../b` would mean another object.
            false => Call::new(Method::POST, "").query("delete", "").document(deletion(&key, version)),
        };
        self.signer.send(call).await.map(drop)
    }

    pub(super) async fn remove_by_force(&self, name: &str, id: &str) -> Result<(), CallError> {
        let call = self.call(Method::DELETE, name).query("versionId", id).header(BYPASS, "true");
        self.signer.send(call).await.map(drop)
    }

    /// Makes a copy of a version the current one, within the server.
    pub(in crate::bucket) async fn copy_to_top(&self, name: &str, id: &str) -> Result<(), CallError> {
        let key = encode_path(&format!("{}{name}", self.prefix));
        let call = self
            .call(Method::PUT, name)
            .header("x-amz-copy-source", format!("/{}/{key}?versionId={}", self.bucket, encode_value(id)))
            .header("x-amz-metadata-directive", "REPLACE");
        self.signer.send(call).await.map(drop)
    }

    pub(in crate::bucket) async fn extend_lock(
        &self,
        name: &str,
        id: &str,
        lock: Lock,
    ) -> Result<(), CallError> {
        self.signer.send(self.lock_call(name, id, lock)).await.map(drop)
    }

    /// MinIO lets an upload name the version that it replaces, unless that has a lock of the mode compliance.
    pub(super) async fn empty_by_force(&self, name: &str, id: &str) -> Result<(), CallError> {
        let call = self.call(Method::PUT, name).query("versionId", id).document(String::new());
        self.signer.send(call).await.map(drop)
    }

    pub(super) async fn shorten_lock_by_force(
        &self,
        name: &str,
        id: &str,
        lock: Lock,
    ) -> Result<(), CallError> {
        self.signer.send(self.lock_call(name, id, lock).header(BYPASS, "true")).await.map(drop)
    }

    fn lock_call(&self, name: &str, id: &str, lock: Lock) -> Call {
        let (mode, date) = (lock.mode_name(), lock.date());
        self.call(Method::PUT, name).query("retention", "").query("versionId", id).document(format!(
            "<Retention><Mode>{mode}</Mode><RetainUntilDate>{date}</RetainUntilDate></Retention>"
        ))
    }

    /// `None` if it has no lock, or the server doesn't tell.
    pub(in crate::bucket) async fn lock_of(&self, name: &str, id: &str) -> Result<Option<Lock>, CallError> {
        let call = self.call(Method::GET, name).query("retention", "").query("versionId", id);
        let said = match self.signer.read::<Retention>(call).await {
            Err(failed) if failed.is_refusal() => return Ok(None),
            read => read?,
        };
        let mode = if said.mode == "GOVERNANCE" { LockMode::Governance } else { LockMode::Compliance };
        Ok(time(&said.retain_until_date).map(|until| Lock { mode, until }))
    }
}

fn deletion(key: &str, version: Option<&str>) -> String {
    let escaped = |text: &str| -> String {
        let one = |letter: char| match letter.is_alphanumeric() {
            true => letter.to_string(),
            false => format!("&#{};", u32::from(letter)),
        };
        text.chars().map(one).collect()
    };
    let version = version.map(|id| format!("<VersionId>{}</VersionId>", escaped(id))).unwrap_or_default();
    format!("<Delete><Object><Key>{}</Key>{version}</Object></Delete>", escaped(key))
}
