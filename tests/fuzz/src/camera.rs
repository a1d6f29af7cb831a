//! Fuzz targets for camera responses.

use std::sync::OnceLock;

use recorder::probe::is_rtsp_response;
use recorder::recording::camera::{
    AllowedAddresses, CameraEvent, CameraSessionOptions, MulticastSession, fuzz_group, fuzz_onvif_response,
    run,
};
use recorder::settings::StandbyConfig;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::{SiteId, proto};

/// Parses the input as an ONVIF response and as a response to an RTSP probe.
pub(crate) fn onvif(input: &[u8]) -> bool {
    let probed = is_rtsp_response(input);
    std::str::from_utf8(input).is_ok_and(fuzz_onvif_response) || probed
}

/// A camera's answer to a request for multicast, or what a site tells the hub about it.
pub(crate) fn multicast_groups(input: &[u8]) -> bool {
    let Ok(session) = serde_json::from_slice::<MulticastSession>(input) else { return fuzz_group(input) };
    assert!(session.to_sdp("door").lines().all(|line| line.as_bytes().get(1) == Some(&b'=')));
    true
}

/// Runs a whole RTSP session. The input is the SDP, a zero byte, and then [`Packets`].
pub(crate) fn rtsp(input: &[u8]) -> bool {
    static RUNTIME: OnceLock<Option<Runtime>> = OnceLock::new();
    let runtime = RUNTIME.get_or_init(|| {
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().ok()
    });
    runtime.as_ref().is_some_and(|runtime| runtime.block_on(record(input)))
}

/// The message that follows the camera's address when the recorder has caught a panic.
const PANICKED: &str = " sent something that made the RTSP library panic: please report this with the log";

/// Records until the first disconnect. Returns whether a video frame arrived.
async fn record(input: &[u8]) -> bool {
    let Ok(listener) = TcpListener::bind("127.0.0.1:0").await else { return false };
    let Some(task) = listener.local_addr().ok().and_then(|address| task(&format!("rtsp://{address}/cam")))
    else {
        return false;
    };
    let camera = tokio::spawn(answer(listener, input.to_vec()));
    let (events, mut received) = mpsc::channel(16);
    let cancel = CancellationToken::new();
    let recording = tokio::spawn(run(task, None, events, cancel.clone()));
    let mut frames = 0;
    while let Some(event) = received.recv().await {
        match event {
            // Re-raise panics that the recorder caught, but not camera responses that merely quote the message.
            CameraEvent::Down { detail, .. }
                if detail.strip_suffix(PANICKED).is_some_and(|camera| !camera.contains("respond")) =>
            {
                std::panic!("{detail}")
            }
            CameraEvent::Down { .. } => break,
            CameraEvent::Video(_) => frames += 1,
            _ => {}
        }
    }
    cancel.cancel();
    let recorded = recording.await;
    // Stop the camera last, or the recorder spends a second trying to close its session.
    camera.abort();
    // Propagate panics from the recorder task.
    if let Err(error) = recorded
        && error.is_panic()
    {
        std::panic::resume_unwind(error.into_panic());
    }
    frames > 0
}

/// Builds a camera task from a site configuration, as a hub would.
fn task(url: &str) -> Option<CameraSessionOptions> {
    let stream = proto::StreamConfiguration {
        name: "main".to_owned(),
        url: url.to_owned(),
        rate_bps: 4_000_000,
        ..Default::default()
    };
    let camera = proto::CameraConfiguration {
        id: "till-1".to_owned(),
        audio: true,
        metadata: true,
        streams: vec![stream],
        ..Default::default()
    };
    let configuration = proto::Configuration {
        segment_ms: 10_000,
        fragment_ms: 1000,
        cameras: vec![camera],
        ..Default::default()
    };
    let accepted = StandbyConfig::from_proto(&SiteId::new("shop-1").ok()?, &configuration).ok()?;
    let camera = accepted.cameras.first()?;
    let task = CameraSessionOptions::of(camera, camera.streams.first()?);
    Some(CameraSessionOptions { seed: 1, addresses: AllowedAddresses::Any, ..task })
}

async fn answer(listener: TcpListener, input: Vec<u8>) {
    while let Ok((connection, _)) = listener.accept().await {
        let _ = serve(connection, &input).await;
    }
}

/// Accepts every request, and sends the packets after PLAY.
async fn serve(connection: TcpStream, input: &[u8]) -> std::io::Result<()> {
    let end = input.iter().position(|byte| *byte == 0).unwrap_or(input.len());
    let (sdp, packets) = input.split_at(end);
    let mut connection = BufReader::new(connection);
    let (mut request, mut tracks) = (Vec::new(), Vec::new());
    loop {
        let mut line = String::new();
        if connection.read_line(&mut line).await? == 0 {
            return Ok(());
        }
        if line.trim().is_empty() {
            let lines = std::mem::take(&mut request);
            let playing = respond(connection.get_mut(), &lines, &mut tracks, sdp).await?;
            if playing {
                let packets: Vec<u8> = Packets::new(packets.get(1..).unwrap_or_default()).flatten().collect();
                connection.get_mut().write_all(&packets).await?;
                return connection.get_mut().shutdown().await;
            }
        } else {
            request.push(line);
        }
    }
}

/// Answers one request and returns whether it was PLAY. Collects `tracks` for the `RTP-Info` header.
async fn respond(
    connection: &mut TcpStream,
    request: &[String],
    tracks: &mut Vec<String>,
    sdp: &[u8],
) -> std::io::Result<bool> {
    let header = |name: &str| {
        let value = request.iter().filter_map(|line| line.split_once(':'));
        value.filter(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim()).next()
    };
    let mut words = request.first().map(|line| line.split(' ')).into_iter().flatten();
    let (method, url) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let mut head = format!("RTSP/1.0 200 OK\r\nCSeq: {}\r\nSession: 7\r\n", header("CSeq").unwrap_or("0"));
    match method {
        "DESCRIBE" => head += &format!("Content-Type: application/sdp\r\nContent-Length: {}\r\n", sdp.len()),
        "SETUP" => {
            head += &format!("Transport: {}\r\n", header("Transport").unwrap_or_default());
            tracks.push(format!("url={url};seq=1;rtptime=0"));
        }
        "PLAY" => head += &format!("RTP-Info: {}\r\n", tracks.join(",")),
        _ => {}
    }
    connection.write_all(format!("{head}\r\n").as_bytes()).await?;
    if method == "DESCRIBE" {
        connection.write_all(sdp).await?;
    }
    Ok(method == "PLAY")
}

/// Turns fuzz input into interleaved RTP packets. Each is described by four bytes, followed by its payload:
///
/// - the channel (high nibble) and flags: 1 sets the marker bit, 2 advances the timestamp, 4 skips a sequence number
/// - the payload type
/// - the payload length (two bytes, big-endian)
struct Packets<'a> {
    input: &'a [u8],
    sequence: [u16; 256],
    time: u32,
}

impl<'a> Packets<'a> {
    fn new(input: &'a [u8]) -> Self {
        Self { input, sequence: [0; 256], time: 0 }
    }
}

impl Iterator for Packets<'_> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let ([what, kind, high, low], rest) = self.input.split_first_chunk::<4>()?;
        let (channel, flags) = (what >> 4, what & 15);
        let length = usize::from(u16::from_be_bytes([*high, *low])).min(rest.len()).min(60_000);
        let (payload, rest) = rest.split_at(length);
        self.input = rest;
        if flags & 2 != 0 {
            self.time = self.time.wrapping_add(3600);
        }
        let sequence = &mut self.sequence[usize::from(channel)];
        *sequence = sequence.wrapping_add(if flags & 4 != 0 { 2 } else { 1 });
        let mut packet = vec![b'$', channel];
        packet.extend(u16::try_from(12 + length).unwrap_or(0).to_be_bytes());
        packet.extend([0x80, (flags & 1) << 7 | kind & 0x7f]);
        packet.extend(sequence.to_be_bytes());
        packet.extend(self.time.to_be_bytes());
        packet.extend([0, 0, 0, channel + 1]);
        packet.extend(payload);
        Some(packet)
    }
}
