//! The frames of a live stream from one node to another. A message begins with its kind. A start has an MP4 header, an end
//! has text, and a frame has its two times of 8 bytes each, a byte that marks a keyframe, and the sample.

use std::io;
use std::time::Duration;

use bytes::{Buf, Bytes};
use decide::NodeId;
use media::read::Header;
use media::remux::init_segment;
use playback::feed::live::FeedRequest;
use playback::feed::{FeedFrame, FeedItem, Tracks};
use serve::RelayedApi;
use tokio::sync::mpsc;
use wire::UnixMicros;

use super::live;
use crate::cluster::relay::{Relay, RelayError, RelayStream};

const TOPIC: &str = "feed";
const START: u8 = 0;
const VIDEO: u8 = 1;
const AUDIO: u8 = 2;
const END: u8 = 3;
const QUEUED_MAX: usize = 16;
/// A node refuses the topic while it starts or stops, too. So only this many refusals in a row show an earlier release.
const REFUSALS_MAX: usize = 10;
const RETRY: Duration = Duration::from_millis(500);

pub(super) fn serve(relay: &Relay, api: RelayedApi) {
    live::serve(relay, TOPIC, move |request| api.feed(request), encode);
}

pub(super) fn watch(relay: &Relay, name: &str, request: FeedRequest) -> mpsc::Receiver<FeedItem> {
    let (relay, name, (viewer, items)) = (relay.clone(), name.to_owned(), mpsc::channel(QUEUED_MAX));
    let Some(node) = live::node_named(&relay, &name) else { return items };
    tokio::spawn(async move {
        let receive = async {
            if let Some(why) = receive(&relay, node, &request, &viewer).await {
                let why = format!("the live pictures of {} arrive at {name}: {why}", request.site);
                let _ = viewer.send(FeedItem::End(why)).await; // the viewer may be gone
            }
        };
        tokio::select! {
            () = receive => {}
            () = viewer.closed() => {}
        }
    });
    items
}

/// Returns why the node won't send the feed. `None` if it may at the next attempt.
async fn receive(
    relay: &Relay,
    node: NodeId,
    request: &FeedRequest,
    viewer: &mpsc::Sender<FeedItem>,
) -> Option<String> {
    for _ in 0..REFUSALS_MAX {
        let mut stream = match relay.open(node, TOPIC).await {
            Ok(stream) => stream,
            Err(error @ (RelayError::Busy(_) | RelayError::Outdated(_))) => return Some(error.to_string()),
            Err(_) => return None,
        };
        let mut message = match ask(&mut stream, request).await {
            Ok(first) => first,
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => {
                tokio::time::sleep(RETRY).await;
                continue;
            }
            Err(_) => return None,
        };
        loop {
            // A later release may have more kinds of messages.
            if let Some(item) = decode(message) {
                viewer.send(item).await.ok()?;
            }
            message = stream.read_message().await.ok()?;
        }
    }
    Some("it is still starting, or runs an earlier version without RTSP and needs an upgrade".to_owned())
}

async fn ask(stream: &mut RelayStream, request: &FeedRequest) -> io::Result<Bytes> {
    stream.write_json(request).await?;
    stream.read_message().await
}

fn encode(item: &FeedItem) -> Vec<u8> {
    let of_frame = |kind, FeedFrame { recorded, shown_after_us, key, data }: &FeedFrame| {
        [&[kind][..], &recorded.0.to_be_bytes(), &shown_after_us.to_be_bytes(), &[u8::from(*key)], data]
            .concat()
    };
    match item {
        FeedItem::Start(tracks) => {
            [&[START][..], &init_segment(&tracks.video, tracks.audio.as_ref())].concat()
        }
        FeedItem::Video(frame) => of_frame(VIDEO, frame),
        FeedItem::Audio(frame) => of_frame(AUDIO, frame),
        FeedItem::End(why) => [&[END][..], why.as_bytes()].concat(),
    }
}

fn decode(mut message: Bytes) -> Option<FeedItem> {
    match message.try_get_u8().ok()? {
        START => {
            let Header { video, audio, .. } = Header::parse_export(&message).ok()?;
            Some(FeedItem::Start(Tracks { video, audio }))
        }
        VIDEO => decode_frame(message).map(FeedItem::Video),
        AUDIO => decode_frame(message).map(FeedItem::Audio),
        END => Some(FeedItem::End(String::from_utf8_lossy(&message).into_owned())),
        _ => None,
    }
}

fn decode_frame(mut message: Bytes) -> Option<FeedFrame> {
    let (recorded, shown_after_us) = (UnixMicros(message.try_get_i64().ok()?), message.try_get_i64().ok()?);
    let key = message.try_get_u8().ok()? != 0;
    Some(FeedFrame { recorded, shown_after_us, key, data: message })
}

#[cfg(test)]
mod tests {
    use media::{AudioCodec, AudioTrack, VideoCodec, VideoTrack};

    use super::*;

    #[test]
    fn every_item_arrives_as_it_was_sent() {
        let video = VideoTrack {
            codec: VideoCodec::H265,
            sample_entry: Bytes::from_static(b"\0\0\0\x0ahvc1ab"),
            rfc6381: "hvc1.1.6.L93.B0".to_owned(),
            width: 1920,
            height: 1080,
        };
        let sound =
            AudioTrack { codec: AudioCodec::Ulaw, clock_rate: 8000, channels: 1, rfc6381: String::new() };
        let data = Bytes::from_static(b"sample");
        let frame = FeedFrame { recorded: UnixMicros(1 << 50), shown_after_us: -40_000, key: false, data };
        for item in [
            FeedItem::Start(Tracks { video: video.clone(), audio: None }),
            FeedItem::Start(Tracks { video, audio: Some(sound) }),
            FeedItem::Video(frame.clone()),
            FeedItem::Audio(FeedFrame { key: true, ..frame }),
            FeedItem::End("why".to_owned()),
        ] {
            assert_eq!(decode(encode(&item).into()), Some(item));
        }
        for unknown in [&[][..], &[VIDEO, 1, 2], &[START, 0], &[9]] {
            assert_eq!(decode(Bytes::from_static(unknown)), None);
        }
    }
}
