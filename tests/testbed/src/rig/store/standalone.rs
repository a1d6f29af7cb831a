//! MinIO at an address of its own, for hub nodes that are whole [machines](crate::machine).

use std::net::Ipv4Addr;
use std::path::Path;

use super::s3::{BUCKET, KEY_ID, PORT, REGION, SECRET};
use super::server::{Host, Server};

/// A server with one empty bucket. It ends when this is dropped.
pub struct StandaloneStore {
    address: Ipv4Addr,
    _server: Server,
}

impl StandaloneStore {
    /// The secret of its access key.
    pub const SECRET: &str = SECRET;

    /// Starts it in a namespace that has `address`. It keeps its objects in `dir`.
    pub fn start(namespace: &str, address: Ipv4Addr, dir: &Path, log: &Path) -> anyhow::Result<Self> {
        let server = Server::launch_minio(Host::shared(namespace, address), dir, log.to_owned())?;
        server.create_bucket(false)?;
        Ok(Self { address, _server: server })
    }

    /// The `[store]` section of a node that has [`Self::SECRET`] in this file.
    pub fn section(&self, secret_file: &str) -> String {
        format!(
            "[store]\nurl = \"s3://{BUCKET}/hub\"\nendpoint = \"http://{}:{PORT}\"\nregion = \"{REGION}\"\n\
             access_key_id = \"{KEY_ID}\"\nsecret_access_key_file = \"{secret_file}\"\n",
            self.address
        )
    }
}
