//! Receives footage that a standby recorded on another host: a hub node or a site's machine. The session is
//! like that of a site, but without heartbeats. A hub node sends its copies of a site's footage in the same way.
//!
//! The certificate identifies the host. The control log tells whether it was a standby of the site, which is
//! checked for as long as the connection lasts.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use archive::LedgerSender;
use bytes::Bytes;
use cluster::protocol::{footage_refusal, protocol_refusal};
use parking_lot::Mutex;
use wire::session::disk_contents::DiskContents;
use wire::session::hub::Peer;
use wire::transport::{CertificateSubject, explain, peer_subject};
use wire::{OriginId, SiteId, UnixMicros, proto};

use super::Downlink;
use super::greeting::{HELLO_TIMEOUT, greet, refuse, welcome};
use super::session::{Session, SessionSender};
use super::site_connection::SiteConnection;

/// How often to check whether the host may continue.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Hosts that are forwarding footage now, with the newest connection for each site.
#[derive(Debug, Default)]
pub struct ForwardingHosts(Mutex<BTreeMap<LedgerSender, quinn::Connection>>);

impl ForwardingHosts {
    /// The connected hosts and their addresses.
    pub fn snapshot(&self) -> BTreeMap<LedgerSender, std::net::SocketAddr> {
        self.0
            .lock()
            .iter()
            .map(|(by, connection)| (by.clone(), wire::transport::peer_address(connection)))
            .collect()
    }

    fn arrive(&self, by: &LedgerSender, connection: &quinn::Connection) {
        if let Some(replaced) = self.0.lock().insert(by.clone(), connection.clone()) {
            replaced.close(2u32.into(), b"a newer connection of the same host took over");
        }
    }

    fn leave(&self, by: &LedgerSender, connection: &quinn::Connection) {
        let mut hosts = self.0.lock();
        if hosts.get(by).is_some_and(|current| current.stable_id() == connection.stable_id()) {
            hosts.remove(by);
        }
    }
}

/// Serves a host's connection and logs why it ended.
pub(super) async fn serve(downlink: Downlink, connection: quinn::Connection) {
    let from = connection.remote_address();
    let (holder, issued) = match peer_subject(&connection) {
        Ok(shown) => shown,
        Err(error) => {
            return tracing::warn!(
                %from, %error,
                "rejected a connection from a standby host: invalid certificate"
            );
        }
    };
    let _place = match &holder {
        CertificateSubject::Hub(_) => None,
        CertificateSubject::Gateway(_) => {
            return connection.close(1u32.into(), b"a gateway can't forward footage");
        }
        CertificateSubject::Site(site) => match downlink.connection_limits.connect(site.as_str(), issued) {
            None => return connection.close(1u32.into(), b"too many connections with one certificate"),
            place => place,
        },
    };
    let (hosts, mut whose) = (downlink.hosts.clone(), None);
    let ended = session(downlink, (&holder, issued), &connection, &mut whose).await;
    let why = match (ended, connection.close_reason()) {
        (_, Some(reason)) if !matches!(reason, quinn::ConnectionError::LocallyClosed) => explain(&reason),
        (Ok(()), _) => "the site closed the connection".to_owned(),
        (Err(error), _) => wire::text::format_error_chain(&*error),
    };
    connection.close(0u32.into(), why.as_bytes());
    match whose {
        Some(by) => {
            hosts.leave(&by, &connection);
            tracing::info!(host = %by, why, "standby host disconnected and is no longer sending footage");
        }
        None => {
            tracing::warn!(
                %from, ?holder, why,
                "rejected a footage upload connection from a standby host"
            )
        }
    }
}

async fn session(
    downlink: Downlink,
    (holder, issued): (&CertificateSubject, UnixMicros),
    connection: &quinn::Connection,
    whose: &mut Option<LedgerSender>,
) -> anyhow::Result<()> {
    let greeted = tokio::time::timeout(HELLO_TIMEOUT, greet(connection)).await;
    let (mut send, reader, hello) = greeted.context("no hello message received")??;
    let purpose = hello.purpose();
    ensure!(
        matches!(purpose, proto::Purpose::Host | proto::Purpose::Copies),
        "the hello message is not from a host that forwards footage"
    );
    let site = SiteId::new(&hello.hosted).context("invalid site id")?;
    if let Some(refusal) = refusal(&downlink, &site, (holder, issued), &hello) {
        return refuse(&mut send, refusal).await;
    }
    let copies_of = (purpose == proto::Purpose::Copies).then(|| name(holder));
    // Under a name that no host has, since the node may forward its standby's footage at the same time.
    let host = copies_of.as_ref().map_or_else(|| name(holder), |node| format!("{node} (copies)"));
    let by = LedgerSender { site: site.clone(), host: Some(host) };
    downlink.hosts.arrive(&by, connection);
    *whose = Some(by.clone());
    tracing::info!(
        host = %by, from = %connection.remote_address(), software = hello.software,
        "standby host connected to send the footage it recorded for a site"
    );
    let welcome = proto::Welcome {
        sealing_key: Bytes::new(),
        wants_restored: false,
        ..welcome(&downlink, &site, None)
    };
    let origin = OriginId::from_bytes(&hello.origin).context("its run")?;
    // A site's machine deletes what is acknowledged. A node keeps it until it is in the store.
    let kind = if matches!(holder, CertificateSubject::Hub(_)) { Peer::Node } else { Peer::Site };
    let disk = hello.disk.as_ref().and_then(DiskContents::from_proto);
    let who = SessionSender { sender: by, origin, copies_of, kind, disk };
    let mut served = Session::begin(downlink, who, connection, (send, reader), welcome).await?;
    let (peer, holder) = (served.peer.clone(), holder.clone());
    served.tasks.spawn(async move {
        watch_permission(&peer, (&holder, issued), purpose).await.map(|never| match never {})
    });
    served.wait_for_end().await
}

/// The host's name in the control log.
fn name(holder: &CertificateSubject) -> String {
    match holder {
        CertificateSubject::Site(site) => site.as_str().to_owned(),
        CertificateSubject::Hub(node) => node.clone(),
        CertificateSubject::Gateway(gateway) => gateway.to_string(),
    }
}

fn refusal(
    downlink: &Downlink,
    site: &SiteId,
    (holder, issued): (&CertificateSubject, UnixMicros),
    hello: &proto::Hello,
) -> Option<proto::Refuse> {
    let refuse = |code: proto::RefuseCode, detail: String| {
        Some(proto::Refuse { code: code.into(), detail, ledger: None })
    };
    if let Some(refusal) = protocol_refusal(hello).or_else(|| footage_refusal(hello)) {
        return Some(refusal);
    }
    if let Err(why) = check_permission(downlink, site, (holder, issued), hello.purpose()) {
        return refuse(proto::RefuseCode::NotYours, wire::text::format_error_chain(&*why));
    }
    let why = downlink.vault.poisoned()?;
    refuse(proto::RefuseCode::Vault, why.to_owned())
}

fn check_permission(
    downlink: &Downlink,
    site: &SiteId,
    (holder, issued): (&CertificateSubject, UnixMicros),
    purpose: proto::Purpose,
) -> anyhow::Result<()> {
    match (purpose, holder, &downlink.keepers) {
        (proto::Purpose::Copies, CertificateSubject::Hub(node), Some(keepers)) => {
            keepers.check_may_send_copies(site, node)
        }
        (proto::Purpose::Copies, ..) => bail!("only hub nodes send copies"),
        _ => downlink.intake.site_authority.check_may_forward(site, holder, issued),
    }
}

/// Returns an error once the host may not forward footage any more.
async fn watch_permission(
    peer: &SiteConnection,
    certificate: (&CertificateSubject, UnixMicros),
    purpose: proto::Purpose,
) -> anyhow::Result<Infallible> {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        if let Err(why) = check_permission(&peer.downlink, &peer.site, certificate, purpose) {
            bail!("not allowed to forward footage any more: {}", wire::text::format_error_chain(&*why));
        }
    }
}
