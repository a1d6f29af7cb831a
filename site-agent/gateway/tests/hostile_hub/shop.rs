//! The real gateway program in a network namespace, and a second one with everything else in the shop.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use enroll::authority::CertificateAuthority;
use gateway::state::GatewayState;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::process::{Child, Command};
use wan::netns::{Netns, OwnedNamespace};
use wire::gateway::{CameraList, ListedStream, MacAddress, RecorderKey, UrlPathHash};
use wire::transport::{CertificateSubject, GatewayId, Identity};
use wire::{SiteId, UnixMicros, clock};

pub(crate) const CAMERA: &str = "192.168.1.20";
pub(crate) const DAY: Duration = Duration::from_secs(86_400);

pub(crate) fn site() -> SiteId {
    SiteId::new("shop-1").unwrap()
}

/// Key 1 is pinned.
pub(crate) fn key(number: u8) -> RecorderKey {
    RecorderKey::from_seed(&[number; 32])
}

/// With the streams `cam-0/main`, `cam-1/main` and so on.
pub(crate) fn list(number: u64, addresses: &[&str]) -> CameraList {
    let streams = addresses.iter().enumerate().map(|(index, address)| {
        let stream = ListedStream {
            card: None,
            certificate: None,
            address: format!("{address}:554").parse().unwrap(),
            mac: Some(MacAddress([2, 0, 0, 0, 0, 0x20])),
            path: UrlPathHash::new(&site(), "/live"),
            onvif: None,
            plaintext_login: false,
        };
        (format!("cam-{index}/main").parse().unwrap(), stream)
    });
    CameraList { number, streams: streams.collect(), challenge_address: "192.168.1.10:7444".parse().ok() }
}

/// In the namespace of the calling thread.
pub(crate) fn shell(script: &str) {
    assert!(std::process::Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}

/// Runs `test` in the gateway's namespace. Hub nodes listen on its loopback interface.
pub(crate) fn in_shop(name: &str, test: impl AsyncFnOnce(Shop) + Send) {
    if !all_features::needs::root() {
        return;
    }
    let names = ["gateway", "lan"].map(|kind| format!("hfw-{}-{name}-{kind}", std::process::id()));
    let [own, lan] = names.each_ref().map(|name| OwnedNamespace::new(name).unwrap());
    let run = || {
        shell(&format!(
            "ip link add lan type veth peer name lan address 02:00:00:00:00:20 netns {lan}
             for host in 1 10 20 200; do ip -n {lan} address add 192.168.1.$host/24 dev lan; done
             ip -n {lan} link set lan up; ip link set lan up
             ip address add 192.168.1.30/24 dev lan; ip route add default via 192.168.1.1",
            lan = names[1]
        ));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            tokio::time::timeout(Duration::from_secs(55), test(Shop::new(lan.netns()))).await
        })
    };
    own.netns().inside(run).unwrap().unwrap();
}

pub(crate) struct Shop {
    folder: tempfile::TempDir,
    authority: CertificateAuthority,
    pub(crate) lan: Netns,
    pub(crate) identity: Identity,
    received: Arc<Mutex<String>>,
}

impl Shop {
    fn new(lan: Netns) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (authority, _) = CertificateAuthority::create(clock::wall()).unwrap();
        fs::write(folder.path().join("ca.pem"), authority.certificate_pem()).unwrap();
        let subject = CertificateSubject::Gateway(GatewayId::new(site(), "nas-1").unwrap());
        let identity = issue(&authority, &folder.path().join("gateway"), &subject, clock::wall() - DAY);
        let config = r#"
            hub = ["127.0.0.1:7001"]
            state_dir = "state"
            camera_networks = ["192.168.1.0/25", "192.168.1.255/32", "0.0.0.0/1", "203.0.113.0/24"]
            identity = { certificate = "gateway.pem", key = "gateway.key" }"#;
        fs::write(folder.path().join("gateway.toml"), config).unwrap();
        let shop = Self { folder, authority, lan, identity, received: Arc::default() };
        gateway::state::initialize(&shop.state_dir(), key(1).public()).unwrap();
        let listener = shop.lan.inside(|| std::net::TcpListener::bind("0.0.0.0:554")).unwrap().unwrap();
        listener.set_nonblocking(true).unwrap();
        let (listener, received) = (TcpListener::from_std(listener).unwrap(), shop.received.clone());
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(camera(client, received.clone()));
            }
        });
        shop
    }

    /// Valid for 90 days.
    pub(crate) fn issue(&self, subject: &CertificateSubject, from: UnixMicros) -> Identity {
        issue(&self.authority, &self.folder.path().join("other"), subject, from)
    }

    pub(crate) fn state_dir(&self) -> PathBuf {
        self.folder.path().join("state")
    }

    pub(crate) fn allow_replay(&self) {
        let file = self.folder.path().join("gateway.toml");
        fs::write(&file, fs::read_to_string(&file).unwrap() + "\nreplay = true\n").unwrap();
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_holdfast-gateway"));
        command.arg("--config").arg(self.folder.path().join("gateway.toml")).args(arguments);
        command.env_remove("https_proxy").env_remove("HTTPS_PROXY");
        command.stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    pub(crate) fn start_gateway(&self) -> Child {
        self.command(&["run"]).spawn().unwrap()
    }

    pub(crate) async fn run(&self, arguments: &[&str]) -> bool {
        self.command(arguments).status().await.unwrap().success()
    }

    pub(crate) async fn until_saved(&self, condition: impl Fn(GatewayState) -> bool) {
        while !condition(GatewayState::load(&self.state_dir()).unwrap()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// All that has arrived at port 554 of any machine in the shop.
    pub(crate) fn received(&self) -> String {
        self.received.lock().unwrap().clone()
    }

    pub(crate) fn udp_socket(&self, address: &str) -> UdpSocket {
        let socket = self.lan.inside(|| std::net::UdpSocket::bind(address)).unwrap().unwrap();
        socket.set_nonblocking(true).unwrap();
        UdpSocket::from_std(socket).unwrap()
    }
}

fn issue(
    authority: &CertificateAuthority,
    stem: &Path,
    subject: &CertificateSubject,
    from: UnixMicros,
) -> Identity {
    let (pair, certificate, key) =
        (wire::new_key().unwrap(), stem.with_extension("pem"), stem.with_extension("key"));
    fs::write(&certificate, authority.sign_identity(subject, &pair, from..from + 90 * DAY).unwrap()).unwrap();
    wire::durable::replace_private(&key, pair.serialize_pem().as_bytes()).unwrap();
    Identity::load(&stem.with_file_name("ca.pem"), &certificate, &key).unwrap()
}

pub(crate) const CAMERA_ANSWER: &str = "RTSP/1.0 200 OK\r\nSession: 7\r\n\r\n";

/// Agrees to anything, and sends 4 Mbit/s after PLAY.
async fn camera(client: TcpStream, received: Arc<Mutex<String>>) -> std::io::Result<()> {
    let (mut client, mut requests) = (BufReader::new(client), String::new());
    loop {
        let start = requests.len();
        if client.read_line(&mut requests).await? == 0 {
            return Ok(());
        }
        received.lock().unwrap().push_str(&requests[start..]);
        if requests.ends_with("\r\n\r\n") {
            client.write_all(CAMERA_ANSWER.as_bytes()).await?;
            if requests.contains("PLAY") {
                break;
            }
        }
    }
    let mut frames = tokio::time::interval(Duration::from_millis(40));
    loop {
        let mut more = Vec::new();
        tokio::select! {
            _ = frames.tick() => client.write_all(&[0; 20_000]).await?,
            Ok(1..) = tokio::io::AsyncReadExt::read_buf(&mut client, &mut more) => {
                received.lock().unwrap().push_str(&String::from_utf8_lossy(&more));
            }
        }
    }
}
