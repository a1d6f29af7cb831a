//! Cameras behind tunnels whose other end is not trusted.

use std::sync::Arc;

use futures::future::BoxFuture;
use recorder::recording::camera::{
    AllowedAddresses, ByteStream, CameraSessionOptions, TunnelDialer, test_stream,
};
use recorder::settings::Quirks;
use tokio::net::TcpStream;
use wire::StreamId;
use wire::proto::TunnelKind;

use crate::common::camera::{CameraServer, url};
use crate::common::proxy::{Proxy, ProxyFaults};
use crate::watch::{SOON, Watch, task, with_password};

const CAMERA: &str = "cam=size=160x90,user=recorder,password=right";

struct LoopbackDialer {
    name: String,
    port: u16,
    allows_plaintext: bool,
}

impl TunnelDialer for LoopbackDialer {
    fn name(&self) -> &str {
        &self.name
    }

    fn allows_plaintext_login(&self, _: &StreamId) -> bool {
        self.allows_plaintext
    }

    fn passes_replay(&self, _: &StreamId) -> bool {
        false
    }

    fn open(&self, _: &StreamId, _: TunnelKind) -> BoxFuture<'static, std::io::Result<Box<dyn ByteStream>>> {
        let connecting = TcpStream::connect(("127.0.0.1", self.port));
        Box::pin(async move { Ok(Box::new(connecting.await?) as Box<dyn ByteStream>) })
    }
}

pub(crate) fn through(
    port: u16,
    allows_plaintext: bool,
    task: &CameraSessionOptions,
) -> CameraSessionOptions {
    let dialer = LoopbackDialer { name: port.to_string(), port, allows_plaintext };
    CameraSessionOptions { addresses: AllowedAddresses::Tunneled(Arc::new(dialer)), ..task.clone() }
}

/// The camera repeats the URL in its Content-Base, which must not be connected to.
#[tokio::test]
async fn a_session_never_leaves_its_tunnel() {
    let server = CameraServer::start(&["cam=size=160x90"]);
    let own_network = Proxy::start(server.port(), ProxyFaults::default()).await;
    let tunnel =
        Proxy::start(server.port(), ProxyFaults { hang_up_on: Some("TEARDOWN"), ..ProxyFaults::default() })
            .await;
    let mut task = through(tunnel.port(), false, &task(url(own_network.port(), "cam")));
    task.stream.quirks = Quirks::from_names([("transport", "udp"), ("teardown", "always")]);
    let mut watch = Watch::start(task, 16);
    watch.connected().await;
    watch.stop().await;
    let reconnected = async {
        while tunnel.seen().connections < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(SOON, reconnected).await.expect("a second tunnel for TEARDOWN");
    assert_eq!(own_network.seen().connections, 0);
}

#[tokio::test]
async fn refusals_in_one_tunnel_do_not_lock_out_the_same_address_elsewhere() {
    let (honest, hostile) =
        (CameraServer::start(&[CAMERA]), CameraServer::start(&[&CAMERA.replace("right", "other")]));
    let direct = with_password(honest.url("cam"), "right");
    for expected in ["(401)", "(401)", "retried only rarely"] {
        let refused = test_stream(through(hostile.port(), false, &direct)).await.unwrap_err();
        assert!(refused.detail.contains(expected), "{refused:?}");
    }
    let other_site = CameraServer::start(&[CAMERA]);
    test_stream(through(other_site.port(), false, &direct)).await.unwrap();
    test_stream(direct.clone()).await.unwrap();
    assert!(!direct.devices.uses_plaintext(&direct.stream));
}

#[tokio::test]
async fn a_tunnel_gets_a_plaintext_password_only_if_the_recorder_was_asked_for_it() {
    let server = CameraServer::start_with(&[CAMERA], "basic");
    // A second one, because the server answers 503 while it cleans up after the previous client.
    let twin = CameraServer::start_with(&[CAMERA], "basic");
    let tunnel = Proxy::start(twin.port(), ProxyFaults::default()).await;
    let recorder = with_password(server.url("cam"), "right");
    let standby = || through(tunnel.port(), recorder.devices.uses_plaintext(&recorder.stream), &recorder);
    test_stream(standby()).await.unwrap_err();
    assert_eq!(tunnel.seen().log_ins, 0);
    test_stream(recorder.clone()).await.unwrap();
    test_stream(standby()).await.unwrap();
}
