//! A store in an S3 bucket. Nothing here looks at the environment: neither `AWS_*` nor `https_proxy` has an effect.
//!
//! | module | holds |
//! |---|---|
//! | `transport` | carries every request, and repeats it |
//! | `pace` | says when (pure) |
//! | `proxied` | leads through the proxy in `store.proxy` |
//! | `signed` | sends the requests that `object_store` has no call for |
//! | `upload` | checksums and locks of uploads |
//! | `versions` | the calls for versions and their locks |
//! | `rules` | the bucket's default lock and lifecycle rules |
//! | `trial` | finds out what the server really does |

mod pace;
mod proxied;
mod rules;
mod signed;
mod transport;
mod trial;
mod upload;
mod versions;

use std::ops::Range;
use std::path::Path as FilePath;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::status::{BucketBehaviour, LockMode};
use async_trait::async_trait;
use bytes::Bytes;
use futures::TryStreamExt;
use object_store::aws::{AmazonS3, AmazonS3Builder, AwsCredential};
use object_store::client::{HttpClient, HttpConnector};
use object_store::path::Path;
use object_store::{
    BackoffConfig, ClientOptions, CredentialProvider, GetOptions, GetResult, ObjectMeta, ObjectStore,
    ObjectStoreExt, RetryConfig,
};
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use wire::text::format_error_chain;
use wire::time::UnixMicros;

use super::{ANSWER_TIMEOUT, Backend, LISTED_MAX, Listed, OBJECT_BYTES_MAX, failure, transfer_timeout};
use crate::error::StoreError;
use crate::settings::{Credentials, S3Settings, SharedAccessKey, StoreSettings};
use proxied::ProxiedClient;
pub(super) use signed::CallError;
use signed::{Call, Signer};
pub use transport::patiently;
use transport::{Transport, patience};
use trial::Tried;
pub(super) use upload::Lock;
pub(super) use versions::Cursor;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the library resumes a download that has broken off. All else is repeated by the transport.
const RETRIES: usize = 2;
/// How long the content of the secret's file is remembered.
const SECRET_AGE_MAX: Duration = Duration::from_secs(1);

pub(super) struct Place<'a> {
    pub bucket: &'a str,
    pub prefix: &'a str,
}

pub(super) struct S3 {
    url: String,
    /// Empty, or with a slash at its end.
    prefix: String,
    bucket: String,
    client: AmazonS3,
    signer: Signer,
    /// `None` unless the settings ask for locks.
    lock_mode: Option<LockMode>,
    tried: Mutex<Option<Tried>>,
    /// One trial at a time. It has when the last one ended, and whether it succeeded.
    trying: tokio::sync::Mutex<Option<(Instant, bool)>>,
}

impl S3 {
    pub(super) fn open(url: String, place: Place<'_>, all: &StoreSettings) -> Result<Self, StoreError> {
        let settings = &all.s3;
        let backoff = BackoffConfig {
            init_backoff: Duration::from_millis(100),
            max_backoff: Duration::from_secs(1),
            base: 2.0,
        };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(place.bucket)
            .with_region(&settings.region)
            .with_virtual_hosted_style_request(!settings.path_style)
            .with_unsigned_payload(true)
            .with_disable_bulk_delete(true)
            .with_retry(RetryConfig { backoff, max_retries: RETRIES, retry_timeout: CONNECT_TIMEOUT });
        let of_amazon = || format!("https://s3.{}.amazonaws.com", settings.region);
        let origin =
            settings.endpoint.as_ref().map_or_else(of_amazon, |url| url.origin().ascii_serialization());
        let bucket_url = match settings.path_style {
            true => format!("{origin}/{}", place.bucket),
            false => origin.replacen("://", &format!("://{}.", place.bucket), 1),
        };
        builder = builder.with_endpoint(if settings.path_style { &origin } else { &bucket_url });
        let http = Transport::over(http_client(settings, &bucket_url)?);
        builder = builder.with_http_connector(Connector(http.clone()));
        // Without credentials, the library asks the metadata service.
        let builder = match &settings.credentials {
            Credentials::Key(key) => {
                builder.with_credentials(Arc::new(SecretFile { key: key.clone(), read: Mutex::new(None) }))
            }
            Credentials::Instance => builder,
            Credentials::None => {
                return Err(StoreError::Settings("store.access_key_id is missing".to_owned()));
            }
        };
        let client = builder.build().map_err(|error| failure::of_library(&url, "", &error))?;
        let prefix = if place.prefix.is_empty() { String::new() } else { format!("{}/", place.prefix) };
        let (region, credentials) = (settings.region.clone(), client.credentials().clone());
        Ok(Self {
            signer: Signer { store: url.clone(), bucket_url, region, credentials, http },
            url,
            prefix,
            bucket: place.bucket.to_owned(),
            client,
            lock_mode: all.lock.map(|lock| lock.mode),
            tried: Mutex::default(),
            trying: tokio::sync::Mutex::default(),
        })
    }

    pub(super) fn behaviour(&self) -> Option<BucketBehaviour> {
        self.tried.lock().as_ref().map(|tried| tried.behaviour.clone())
    }

    fn call(&self, method: reqwest::Method, name: &str) -> Call {
        Call::new(method, format!("{}{name}", self.prefix))
    }

    async fn download(
        &self,
        name: &str,
        request: impl Future<Output = object_store::Result<GetResult>>,
    ) -> Result<Bytes, StoreError> {
        let answer = self.within(ANSWER_TIMEOUT, name, request).await?;
        let bytes = answer.range.end - answer.range.start;
        if bytes > OBJECT_BYTES_MAX {
            return Err(failure::too_large(name, bytes));
        }
        self.within(transfer_timeout(bytes), name, answer.bytes()).await
    }

    /// `None` for the empty object with which a console "creates" the prefix.
    fn listed(&self, object: &ObjectMeta) -> Option<Listed> {
        let name = object.location.as_ref().strip_prefix(&self.prefix)?.to_owned();
        Some(Listed {
            name,
            bytes: object.size,
            modified: UnixMicros(object.last_modified.timestamp_micros()),
        })
    }

    fn path(&self, name: &str) -> Result<Path, StoreError> {
        Path::parse(format!("{}{name}", self.prefix))
            .map_err(|error| failure::of_library(&self.url, name, &error))
    }

    /// The time that the store may make a request wait comes on top of `timeout`.
    async fn within<T>(
        &self,
        timeout: Duration,
        name: &str,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T, StoreError> {
        let timeout = timeout + patience();
        let answer = tokio::time::timeout(timeout, request)
            .await
            .map_err(|_| failure::timed_out(&self.url, timeout))?;
        answer.map_err(|error| failure::of_library(&self.url, name, &error))
    }
}

#[async_trait]
impl Backend for S3 {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.upload(name, bytes, None).await
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let (path, options) =
            (self.path(name)?, GetOptions { range: range.map(Into::into), ..Default::default() });
        self.download(name, self.client.get_opts(&path, options)).await
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.within(ANSWER_TIMEOUT, name, self.client.delete(&self.path(name)?)).await
    }

    async fn list(&self, prefix: &str, after: Option<&str>) -> Result<Vec<Listed>, StoreError> {
        let folder = self.path(prefix)?;
        let mut pages = match after {
            Some(after) => self.client.list_with_offset(Some(&folder), &self.path(after)?),
            None => self.client.list(Some(&folder)),
        };
        let mut listed = Vec::new();
        while let Some(object) = self.within(ANSWER_TIMEOUT, prefix, pages.try_next()).await? {
            listed.extend(self.listed(&object).filter(|object| Some(object.name.as_str()) > after));
            if listed.len() > LISTED_MAX {
                return Err(failure::too_many(&self.url, prefix, LISTED_MAX));
            }
        }
        Ok(listed)
    }

    async fn folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let folder = self.path(prefix)?;
        let level =
            self.within(3 * ANSWER_TIMEOUT, prefix, self.client.list_with_delimiter(Some(&folder))).await?;
        Ok(level.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    async fn any_object(&self) -> Result<Option<String>, StoreError> {
        let mut pages = self.client.list(Some(&self.path("")?));
        while let Some(object) = self.within(ANSWER_TIMEOUT, "", pages.try_next()).await? {
            if let Some(listed) = self.listed(&object) {
                return Ok(Some(listed.name));
            }
        }
        Ok(None)
    }
}

pub(super) fn file_problems(settings: &S3Settings) -> Vec<(&'static str, String)> {
    let secret = match &settings.credentials {
        Credentials::Key(key) => key.now().read_secret().err(),
        Credentials::None | Credentials::Instance => None,
    };
    let ca = settings.ca.as_deref().and_then(|file| authorities(file).err());
    let secret = secret.map(|why| ("store.secret_access_key_file", why));
    secret.into_iter().chain(ca.map(|why| ("store.ca", why))).collect()
}

fn authorities(file: &FilePath) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates = input::pem::Pem::read(file).and_then(|pem| pem.certificates());
    certificates.map_err(|error| format!("{} {error}", file.display()))
}

fn http_client(settings: &S3Settings, bucket_url: &str) -> Result<HttpClient, StoreError> {
    let is_plain = settings.endpoint.as_ref().is_some_and(|endpoint| endpoint.scheme() == "http");
    let trusted = match &settings.ca {
        // The machine need not have any authorities then.
        _ if is_plain => Some(Vec::new()),
        Some(file) => {
            Some(authorities(file).map_err(|why| StoreError::Settings(format!("store.ca: {why}")))?)
        }
        None => None,
    };
    let direct = HttpClient::new(direct_client(trusted.as_deref()).map_err(|error| tls_failure(&error))?);
    let Some(proxy) = &settings.proxy else { return Ok(direct) };
    let url = url::Url::parse(bucket_url)
        .map_err(|error| StoreError::Settings(format!("{bucket_url} is no address for a store: {error}")))?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let Some(detour) = proxy.detour(host, url.port_or_known_default().unwrap_or(443)) else {
        return Ok(direct);
    };
    ProxiedClient::new(detour, trusted, direct).map(HttpClient::new).map_err(|error| tls_failure(&error))
}

/// Without `authorities`, the system's are trusted.
fn direct_client(authorities: Option<&[CertificateDer<'static>]>) -> reqwest::Result<reqwest::Client> {
    // reqwest takes the process's provider. This fails only if there is one already.
    let _ = std::sync::Arc::unwrap_or_clone(wire::crypto_provider()).install_default();
    let builder = reqwest::Client::builder()
        .user_agent(wire::version::USER_AGENT)
        .no_proxy()
        // A redirect could lead into this hub's own network.
        .redirect(reqwest::redirect::Policy::none())
        .http1_only()
        .connect_timeout(CONNECT_TIMEOUT);
    let Some(authorities) = authorities else { return builder.build() };
    let authorities = authorities.iter().map(|der| reqwest::Certificate::from_der(der));
    builder.tls_certs_only(authorities.collect::<reqwest::Result<Vec<_>>>()?).build()
}

fn tls_failure(error: &(dyn std::error::Error + 'static)) -> StoreError {
    StoreError::Settings(format!("can't set up TLS for the store: {}", format_error_chain(error)))
}

#[derive(Debug)]
struct Connector(HttpClient);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(self.0.clone())
    }
}

/// Credentials that follow their file.
struct SecretFile {
    key: SharedAccessKey,
    read: Mutex<Option<(Instant, Arc<AwsCredential>)>>,
}

impl SecretFile {
    fn credential(&self) -> Result<Arc<AwsCredential>, StoreError> {
        let (now, key, mut read) = (wire::clock::now(), self.key.now(), self.read.lock());
        if let Some((at, credential)) = &*read
            && now.duration_since(*at) < SECRET_AGE_MAX
            && credential.key_id == key.id
        {
            return Ok(credential.clone());
        }
        let secret_key = key
            .read_secret()
            .map_err(|why| StoreError::Settings(format!("store.secret_access_key_file: {why}")))?;
        let credential = Arc::new(AwsCredential { key_id: key.id, secret_key, token: None });
        *read = Some((now, credential.clone()));
        Ok(credential)
    }
}

impl std::fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.key.fmt(f)
    }
}

#[async_trait]
impl CredentialProvider for SecretFile {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let failed = |error| object_store::Error::Generic { store: "S3", source: Box::new(error) };
        self.credential().map_err(failed)
    }
}
