//! As much of an S3 client as tests need to look into the store. It shares no code with the hub's.

use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use sha2::{Digest, Sha256};
use wan::netns::Netns;

pub(super) const BUCKET: &str = "footage";
pub(super) const REGION: &str = "us-east-1";
/// In the form that Garage demands. They open nothing but a test's own server.
pub(super) const KEY_ID: &str = "GK7e577e577e577e577e577e57";
pub(super) const SECRET: &str = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2";
/// In the server's own namespace.
pub(super) const ADDRESS: &str = "127.0.0.1:9000";
pub(super) const PORT: u16 = 9000;

const TIMEOUT: Duration = Duration::from_secs(20);
/// More than a pack has.
const BODY_BYTES_MAX: u64 = 256 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredObject {
    /// Such as `holdfast.json` or `packs/…`.
    pub name: String,
    pub bytes: u64,
}

#[derive(Clone)]
pub(super) struct Client {
    pub(super) namespace: Netns,
}

struct Request<'a> {
    method: &'a str,
    path: String,
    /// Sorted and encoded.
    query: String,
    body: &'a [u8],
    headers: &'a [(&'a str, &'a str)],
}

impl Client {
    /// Fails if it exists.
    pub(super) fn create_bucket(&self, has_lock: bool) -> anyhow::Result<()> {
        let lock = [("x-amz-bucket-object-lock-enabled", "true")];
        self.call("PUT", "", &[], &lock[..usize::from(has_lock)], &[]).map(drop)
    }

    pub(super) fn object(&self, method: &str, key: &str, body: &[u8]) -> anyhow::Result<Vec<u8>> {
        self.call(method, key, &[], &[], body)
    }

    /// An empty key means the bucket.
    pub(super) fn call(
        &self,
        method: &str,
        key: &str,
        query: &[(&str, &str)],
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> anyhow::Result<Vec<u8>> {
        let parts = key.split('/').filter(|_| !key.is_empty());
        let path = parts.fold(format!("/{BUCKET}"), |path, part| format!("{path}/{}", encode(part)));
        let mut query = Vec::from_iter(query.iter().map(|(name, value)| format!("{name}={}", encode(value))));
        query.sort();
        self.send(&Request { method, path, query: query.join("&"), body, headers })
    }

    pub(super) fn list(&self, prefix: &str) -> anyhow::Result<Vec<StoredObject>> {
        let (mut objects, mut next) = (Vec::new(), None);
        loop {
            let mut query = vec!["list-type=2".to_owned(), format!("prefix={}", encode(prefix))];
            query.extend(next);
            let page = String::from_utf8(self.page(query)?)?;
            for listed in page.split("<Contents>").skip(1) {
                let name = element(listed, "Key").context("an object has a key")?.to_owned();
                let bytes = element(listed, "Size").context("an object has a size")?.parse()?;
                objects.push(StoredObject { name, bytes });
            }
            let Some(token) = element(&page, "NextContinuationToken") else { return Ok(objects) };
            next = Some(format!("continuation-token={}", encode(token)));
        }
    }

    /// One page of a listing. `query` has encoded `name=value` pairs.
    pub(super) fn page(&self, mut query: Vec<String>) -> anyhow::Result<Vec<u8>> {
        query.sort();
        self.send(&Request {
            method: "GET",
            path: format!("/{BUCKET}"),
            query: query.join("&"),
            body: &[],
            headers: &[],
        })
    }

    fn send(&self, request: &Request) -> anyhow::Result<Vec<u8>> {
        let Request { method, path, query, body, headers } = request;
        let time =
            jiff::Timestamp::from_microsecond(wire::clock::wall().0)?.strftime("%Y%m%dT%H%M%SZ").to_string();
        let body_hash = hex(&Sha256::digest(body));
        let joint = if query.is_empty() { "" } else { "?" };
        let md5 = base64::engine::general_purpose::STANDARD.encode(<md5::Md5 as md5::Digest>::digest(body));
        let mut headers = headers.to_vec();
        headers.extend([("host", ADDRESS), ("x-amz-content-sha256", &body_hash), ("x-amz-date", &time)]);
        headers.extend(["PUT", "POST"].contains(method).then_some(("content-md5", md5.as_str())));
        headers.sort_unstable();
        let signed = ureq::http::Request::builder()
            .method(*method)
            .uri(format!("http://{ADDRESS}{path}{joint}{query}"))
            .header("authorization", authorization(request, &headers, (&time, &body_hash)));
        let signed =
            headers.iter().fold(signed, |signed, (name, value)| signed.header(*name, *value)).body(*body)?;
        let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent = ureq::Agent::new_with_config(config.timeout_global(Some(TIMEOUT)).build());
        let mut answer =
            self.namespace.inside(|| agent.run(signed))?.with_context(|| format!("{method} {path}"))?;
        let bytes = answer.body_mut().with_config().limit(BODY_BYTES_MAX).read_to_vec()?;
        let status = answer.status();
        ensure!(status.is_success(), "{method} {path}: {status}: {}", String::from_utf8_lossy(&bytes));
        Ok(bytes)
    }
}

/// AWS Signature Version 4.
fn authorization(
    Request { method, path, query, .. }: &Request,
    headers: &[(&str, &str)],
    (time, body_hash): (&str, &str),
) -> String {
    let signed = Vec::from_iter(headers.iter().map(|(name, _)| *name)).join(";");
    let headers = Vec::from_iter(headers.iter().map(|(name, value)| format!("{name}:{value}\n"))).concat();
    let canonical = format!("{method}\n{path}\n{query}\n{headers}\n{signed}\n{body_hash}");
    let scope = format!("{}/{REGION}/s3/aws4_request", &time[..8]);
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hex(&Sha256::digest(canonical)));
    let sign = |key: Vec<u8>, part: &str| {
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &key);
        ring::hmac::sign(&key, part.as_bytes()).as_ref().to_vec()
    };
    let signature =
        hex(&scope.split('/').chain([text.as_str()]).fold(format!("AWS4{SECRET}").into_bytes(), sign));
    format!("AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={signed}, Signature={signature}")
}

pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once('<')?.0).filter(|text| !text.is_empty())
}

fn encode(text: &str) -> String {
    let one = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    text.bytes().map(one).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
