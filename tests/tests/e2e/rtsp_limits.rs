//! The RTSP server's limits, and what it answers to requests that players get wrong.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holdfast_tests::scene::{PATIENCE, QUICK, Side, camera, play, site};
use testbed::rig::{CameraPlan, Daemon, RtspServer, eventually, wait_until};
use wire::UnixMicros;

const STREAM: &str = "shop-1/till-1/main";
const TCP: &str = "RTP/AVP/TCP;unicast;interleaved=0-1";
/// More than the kernel holds for a client that doesn't read.
const BUFFERED_BYTES: usize = 700_000;
const TICKS_PER_SECOND: u32 = 90_000;

#[test]
fn rtsp_limits_hold_and_a_slow_viewer_loses_only_its_own_frames() {
    let busy = CameraPlan::new("till-1", "codec=h264,size=640x360,fps=15,gop=15,kbit=4000");
    play(&[site("shop-1", vec![busy])], &QUICK, |scene| {
        let hub: &Daemon = &scene.rig.hubs[0];
        let server = hub.serve_rtsp()?;
        ensure!(server.plain.ip().is_loopback());
        hub.change(|text| text.to_owned() + "sessions_max = 2\n")?;
        scene.start()?;
        let token = hub.viewer_token("wall")?;
        let connect = || Client::connect(&server, &token);
        let mut slow = eventually("the camera is live", PATIENCE, || connect()?.playing(STREAM, TCP))?;
        wait_until("failed attempts have ended", PATIENCE, || {
            Ok(metric(hub, "holdfast_rtsp_sessions")? == 1.0)
        })?;

        let mut second = connect()?;
        second.expect(200, "DESCRIBE", STREAM, "")?;
        let refusal = connect()?.expect(453, "DESCRIBE", STREAM, "")?;
        ensure!(refusal.contains("rtsp.sessions_max"), "{refusal}");
        check_udp(hub, &mut second)?;

        let mut good = connect()?.playing(STREAM, TCP)?;
        let first = good.packet()?;
        ensure!(first.begins_keyframe(), "a newcomer begins at a keyframe");
        let (mut last, mut bytes, mut full_at) = (first, 0, None);
        while full_at.is_none_or(|full_at| last.timestamp().wrapping_sub(full_at) < 6 * TICKS_PER_SECOND) {
            let next = good.packet()?;
            ensure!(next.follows(&last), "the good viewer has lost a packet");
            bytes += next.0.len();
            full_at = full_at.or((bytes > BUFFERED_BYTES).then(|| next.timestamp()));
            last = next;
        }
        let mut before = slow.packet()?;
        let after = loop {
            let next = slow.packet()?;
            if !next.follows(&before) {
                break next;
            }
            ensure!(next.sequence() != last.sequence(), "the slow viewer has lost nothing");
            before = next;
        };
        ensure!(
            before.ends_frame() && after.begins_keyframe(),
            "only whole frames are lost, up to a keyframe"
        );
        ensure!(metric(hub, "holdfast_rtsp_dropped_frames_total")? > 0.0);

        drop((good, slow));
        wait_until(
            "the sessions have ended",
            PATIENCE,
            || Ok(metric(hub, "holdfast_rtsp_sessions")? == 0.0),
        )?;
        check_bad_requests(&server, &token)?;
        scene.secrets.push(token);
        scene.rig.stop()
    });
}

#[test]
#[ignore = "waits for a session's time-out"]
fn rtsp_sessions_pause_seek_and_time_out() {
    play(&[site("shop-1", vec![camera("till-1")])], &QUICK, |scene| {
        let hub: &Daemon = &scene.rig.hubs[0];
        let server = hub.serve_rtsp()?;
        scene.start()?;
        let (token, began) = (hub.viewer_token("wall")?, wire::clock::wall());
        let connect = || Client::connect(&server, &token);
        scene.await_recorded(Side::Hub, 0, began, 8.0)?;
        let mut idle = connect()?;
        let (_sockets, transport) = udp_client(hub)?;
        let mut reporting = connect()?;
        let ([_rtp, socket], ports) = udp_client(hub)?;
        let set_up = reporting.expect(200, "SETUP", STREAM, &format!("Transport: {ports}\r\n"))?;
        reporting.expect(200, "PLAY", STREAM, "")?;
        let rtcp_port: u16 =
            field(&set_up, "server_port=")?.rsplit('-').next().context("no port")?.parse()?;
        let mut mute = connect()?.playing(STREAM, TCP)?;
        let mut silent = connect()?.playing(STREAM, &transport)?;

        check_seeking(connect()?, began)?;
        idle.await_close()?;

        wait_until("the silent UDP session has ended", PATIENCE * 3, || {
            socket.send_to(&[0x80, 201, 0, 1, 0, 0, 0, 1], (*server.plain.ip(), rtcp_port))?;
            (0..10).try_for_each(|_| mute.packet().map(drop))?;
            Ok(metric(hub, "holdfast_rtsp_sessions")? <= 2.0)
        })?;
        silent.await_close()?;
        reporting.expect(200, "GET_PARAMETER", STREAM, "")?;
        mute.expect(200, "SET_PARAMETER", STREAM, "")?;
        scene.secrets.push(token);
        scene.rig.stop()
    });
}

/// From live to the past, through a pause and a seek to the end of a range.
fn check_seeking(client: Client, began: UnixMicros) -> anyhow::Result<()> {
    let clock = |seconds| -> anyhow::Result<String> {
        let time = jiff::Timestamp::from_microsecond((began + Duration::from_secs(seconds)).0)?;
        Ok(time.strftime("%Y%m%dT%H%M%S%.3fZ").to_string())
    };
    let mut client = client.playing(STREAM, "RTP/AVP/TCP;interleaved=6-7")?;
    client.channel = 6;
    client.packet()?;
    client.expect(457, "PLAY", STREAM, "Range: clock=20010101T000000Z-20010101T000100Z\r\n")?;
    client.packet()?;
    let play = |client: &mut Client, range: &str| -> anyhow::Result<(String, Packet)> {
        client.expect(200, "PAUSE", STREAM, "")?;
        let answer = client.expect(200, "PLAY", STREAM, range)?;
        let first = client.packet()?;
        ensure!(field(&answer, "seq=")? == first.sequence().to_string(), "{answer}");
        ensure!(field(&answer, "rtptime=")? == first.timestamp().to_string(), "{answer}");
        Ok((field(&answer, "clock=")?.trim_end_matches('-').to_owned(), first))
    };
    let (time, first) = play(&mut client, &format!("Range: clock={}-\r\n", clock(5)?))?;
    ensure!(first.begins_keyframe() && (clock(3)?..=clock(5)?).contains(&time), "{time}");
    let (resumed, _) = play(&mut client, "")?;
    ensure!(resumed > time, "{resumed} after {time}");
    let (time, again) = play(&mut client, &format!("Range: clock={}-{}\r\n", clock(2)?, clock(3)?))?;
    ensure!(again.begins_keyframe() && time <= clock(2)?, "{time}");
    ensure!(again.timestamp().wrapping_sub(first.timestamp()) < u32::MAX / 2, "timestamps have stepped back");
    let is_goodbye = |packet: &[u8]| packet.len() >= 8 && packet[packet.len() - 7] == 203;
    while !client.interleaved().map(|(channel, packet)| channel == 7 && is_goodbye(&packet))? {}
    client.await_close()
}

fn check_udp(hub: &Daemon, client: &mut Client) -> anyhow::Result<()> {
    let ([own, _rtcp], transport) = udp_client(hub)?;
    let other = bind(hub, &format!("127.0.0.2:{}", own.local_addr()?.port()))?;
    client.expect(461, "SETUP", STREAM, &format!("Transport: {transport};destination=127.0.0.2\r\n"))?;
    client.expect(455, "PLAY", STREAM, "")?;
    let to_itself = format!("Transport: {transport};destination={}\r\n", own.local_addr()?.ip());
    let set_up = client.expect(200, "SETUP", STREAM, &to_itself)?;
    client.expect(200, "PLAY", STREAM, "")?;
    let mut buffer = [0; 2000];
    let (length, from) = own.recv_from(&mut buffer)?;
    ensure!(Packet(buffer[..length].to_vec()).begins_keyframe());
    ensure!(field(&set_up, "server_port=")?.starts_with(&format!("{}-", from.port())), "{from}: {set_up}");
    client.expect(200, "TEARDOWN", STREAM, "")?;
    other.set_nonblocking(true)?;
    ensure!(other.recv(&mut buffer).is_err_and(|error| error.kind() == ErrorKind::WouldBlock));
    Ok(())
}

fn check_bad_requests(server: &RtspServer, token: &str) -> anyhow::Result<()> {
    let mut client = Client::connect(server, token)?;
    let (track, tcp) = (format!("{STREAM}/trackID=1"), format!("Transport: {TCP}\r\n"));
    for (status, method, path, headers) in [
        (405, "ANNOUNCE", STREAM, ""),
        (404, "DESCRIBE", "shop-1", ""),
        (400, "DESCRIBE", "shop-1/till-1?from=soon", ""),
        (457, "DESCRIBE", "shop-1/till-1?from=2001-01-01T00:00:00Z&to=2001-01-01T00:01:00Z", ""),
        (551, "DESCRIBE", STREAM, "Require: www.onvif.org/ver20/backchannel\r\n"),
        (461, "SETUP", STREAM, "Transport: RTP/AVP;multicast\r\n"),
        (404, "SETUP", &track, &tcp),
        (200, "SETUP", STREAM, &tcp),
        (454, "PLAY", STREAM, "Session: 1234\r\n"),
        (457, "PLAY", STREAM, "Range: smpte=0:10:00-\r\n"),
        (200, "OPTIONS", "", ""),
    ] {
        client.expect(status, method, path, headers)?;
    }
    client.expect(413, "OPTIONS", "", &format!("User-Agent: {}\r\n", "a".repeat(9000)))?;
    client.await_close()?;

    let mut browser = Client::connect(server, token)?;
    browser.connection.get_mut().write_all(b"GET / HTTP/1.1\r\n\r\n")?;
    ensure!(browser.answer()?.starts_with("RTSP/1.0 400 "));
    browser.await_close()?;

    let mut mistyped = Client::connect(server, "not-the-token-at-all")?;
    for _ in 0..3 {
        ensure!(mistyped.expect(401, "DESCRIBE", STREAM, "")?.contains("WWW-Authenticate: Basic"));
    }
    ensure!(mistyped.expect(200, "OPTIONS", "", "").is_err(), "the connection is still open");
    Ok(())
}

fn bind(hub: &Daemon, address: &str) -> anyhow::Result<UdpSocket> {
    let socket = hub.beside_api(|| Ok(UdpSocket::bind(address)?))?;
    socket.set_read_timeout(Some(PATIENCE))?;
    Ok(socket)
}

/// Sockets for RTP and RTCP, and the transport that names them.
fn udp_client(hub: &Daemon) -> anyhow::Result<([UdpSocket; 2], String)> {
    let [rtp, rtcp] = [bind(hub, "127.0.0.1:0")?, bind(hub, "127.0.0.1:0")?];
    let transport =
        format!("RTP/AVP;unicast;client_port={}-{}", rtp.local_addr()?.port(), rtcp.local_addr()?.port());
    Ok(([rtp, rtcp], transport))
}

fn metric(hub: &Daemon, name: &str) -> anyhow::Result<f64> {
    let metrics = hub.metrics()?;
    let line = metrics.lines().find(|line| line.starts_with(name)).with_context(|| format!("no {name}"))?;
    Ok(line.rsplit(' ').next().unwrap_or_default().parse()?)
}

fn field<'a>(answer: &'a str, key: &str) -> anyhow::Result<&'a str> {
    let (_, rest) = answer.split_once(key).with_context(|| format!("no {key} in {answer}"))?;
    Ok(rest.split([';', ',', '\r']).next().unwrap_or_default())
}

/// RTP with H.264.
struct Packet(Vec<u8>);

impl Packet {
    fn sequence(&self) -> u16 {
        u16::from_be_bytes([self.0[2], self.0[3]])
    }

    fn timestamp(&self) -> u32 {
        u32::from_be_bytes([self.0[4], self.0[5], self.0[6], self.0[7]])
    }

    fn follows(&self, other: &Self) -> bool {
        self.sequence() == other.sequence().wrapping_add(1)
    }

    fn ends_frame(&self) -> bool {
        self.0[1] & 0x80 != 0
    }

    /// With a sequence parameter set, or a delimiter that announces an I-frame.
    fn begins_keyframe(&self) -> bool {
        self.0[12] & 0x1f == 7 || self.0[12..] == [9, 0x10]
    }
}

/// Unlike a player, it can say anything and stop reading.
struct Client {
    connection: BufReader<TcpStream>,
    server: SocketAddr,
    login: String,
    /// Of the video.
    channel: u8,
}

impl Client {
    fn connect(server: &RtspServer, token: &str) -> anyhow::Result<Self> {
        let connection = server.connect()?;
        connection.set_read_timeout(Some(PATIENCE))?;
        let login = STANDARD.encode(format!("token:{token}"));
        Ok(Self { connection: BufReader::new(connection), server: server.plain.into(), login, channel: 0 })
    }

    fn playing(mut self, path: &str, transport: &str) -> anyhow::Result<Self> {
        self.expect(200, "DESCRIBE", path, "")?;
        let set_up =
            self.expect(200, "SETUP", &format!("{path}/trackID=0"), &format!("Transport: {transport}\r\n"))?;
        self.expect(
            200,
            "PLAY",
            path,
            &format!("Session: {}\r\nRange: npt=0.000-\r\n", field(&set_up, "Session: ")?),
        )?;
        Ok(self)
    }

    fn expect(&mut self, status: u16, method: &str, path: &str, headers: &str) -> anyhow::Result<String> {
        let Self { server, login, .. } = self;
        let request = format!(
            "{method} rtsp://{server}/{path} RTSP/1.0\r\nCSeq: 1\r\nAuthorization: Basic {login}\r\n{headers}\r\n"
        );
        self.connection.get_mut().write_all(request.as_bytes())?;
        let answer = self.answer()?;
        ensure!(answer.starts_with(&format!("RTSP/1.0 {status} ")), "{method} {path}: {answer}");
        Ok(answer)
    }

    /// Its head. Packets before it are dropped.
    fn answer(&mut self) -> anyhow::Result<String> {
        while self.connection.fill_buf()?.first() == Some(&b'$') {
            self.interleaved()?;
        }
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            ensure!(self.connection.read_line(&mut head)? > 0, "the connection is closed");
        }
        let length = field(&head, "Content-Length: ").map_or(Ok(0), str::parse)?;
        self.connection.read_exact(&mut vec![0; length])?;
        Ok(head)
    }

    fn interleaved(&mut self) -> anyhow::Result<(u8, Vec<u8>)> {
        let mut prefix = [0; 4];
        self.connection.read_exact(&mut prefix)?;
        ensure!(prefix[0] == b'$', "no packet begins here");
        let mut packet = vec![0; u16::from_be_bytes([prefix[2], prefix[3]]).into()];
        self.connection.read_exact(&mut packet)?;
        Ok((prefix[1], packet))
    }

    fn packet(&mut self) -> anyhow::Result<Packet> {
        loop {
            let (channel, packet) = self.interleaved()?;
            if channel == self.channel {
                return Ok(Packet(packet));
            }
        }
    }

    fn await_close(&mut self) -> anyhow::Result<()> {
        self.connection.read_to_end(&mut Vec::new()).map(drop).context("the connection is still open")
    }
}
