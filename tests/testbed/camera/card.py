"""A camera's memory card: it keeps the very frames that the camera sends live, answers the ONVIF search for them
(Profile G), and replays them through GStreamer's ONVIF server.  See README.md beside this file."""

import calendar
import collections
import re
import threading
import time
import urllib.parse

import card_holes
from gi.repository import Gst, GstRtsp, GstRtspServer

KINDS = ("on", "empty", "slow", "stalled", "lying", "shifted", *card_holes.KINDS)
# Its own client keeps the camera's pipeline running. That one uses no session and no login that tests count.
USER_AGENT = "card"
NTP_TO_UNIX_NS = 2_208_988_800 * Gst.SECOND
LIE_NS = 3600 * Gst.SECOND
SHIFT_NS = 3 * Gst.SECOND
SLOW_PICTURE_S = 1
PICTURES_BEFORE_STALL = 10
PAYLOADERS = {
    "h264": "rtph264pay pt=96",
    "h265": "rtph265pay pt=96",
    "mjpeg": "rtpjpegpay pt=26",
    "aac": "rtpmp4gpay pt=97",
    "alaw": "rtppcmapay pt=8",
    "mulaw": "rtppcmupay pt=0",
}

# `time_ns` is Unix time by the camera's clock.
Frame = collections.namedtuple("Frame", "time_ns key data caps")


def iso_time(time_ns):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time_ns // Gst.SECOND)) + f".{time_ns // 10**6 % 1000:03d}Z"


class Card:
    def __init__(self, spec):
        self.spec = spec
        self.lock = threading.Lock()
        self.tracks = {kind: collections.deque() for kind in ("video", "audio")[: 1 + (spec.audio != "none")]}
        self.factory = ReplayFactory(self)
        self.path = f"/{spec.name}/card"
        self.client, self.holes = None, None

    def start(self, url):
        if self.spec.card in card_holes.KINDS:
            self.holes = card_holes.Holes(self, urllib.parse.urlsplit(url).hostname)
        login = f'user-id="{self.spec.user}" user-pw="{self.spec.password}"' if self.spec.user else ""
        # The server holds a track back while none of its TCP clients reads, sometimes even after they have died.
        protocols = "udp" if self.spec.transport == "udp" else "tcp"
        source = f"rtspsrc location={url} protocols={protocols} user-agent={USER_AGENT} {login}"
        self.client = Gst.parse_launch(f"{source} ! fakesink")
        self.client.set_state(Gst.State.PLAYING)

    def add(self, kind, taken_ns, key, data, caps):
        frame = Frame(taken_ns + self.spec.onvif_ahead * Gst.SECOND, key, data, caps)
        with self.lock:
            frames = self.tracks[kind]
            frames.append(frame)
            while frames and (not frames[0].key or frames[0].time_ns < frame.time_ns - self.spec.card_s * Gst.SECOND):
                frames.popleft()

    def frames(self, kind):
        with self.lock:
            return list(self.tracks[kind])

    def replay(self, kind, start_ns):
        """The frames from the keyframe before `start_ns`, both in nanoseconds since 1900."""
        shift_ns = NTP_TO_UNIX_NS + (SHIFT_NS if self.spec.card == "shifted" else 0)
        frames = [frame._replace(time_ns=frame.time_ns + shift_ns) for frame in self.frames(kind)]
        if self.spec.card == "empty" or frames[-1].time_ns < start_ns:
            return []
        first = max((n for n, frame in enumerate(frames) if frame.key and frame.time_ns <= start_ns), default=0)
        return frames[first:]

    def check_play(self, _client, context):
        """GStreamer's server aborts if a track has nothing in the range."""
        if context.uri.abspath.rstrip("/") != self.path:
            return GstRtsp.RTSPStatusCode.OK
        times = re.findall(r"\d{8}T\d{6}", context.request.get_header(GstRtsp.RTSPHeaderField.RANGE, 0)[1] or "")
        times = [calendar.timegm(time.strptime(one, "%Y%m%dT%H%M%S")) * Gst.SECOND + NTP_TO_UNIX_NS for one in times]
        for kind in self.tracks:
            frames = self.replay(kind, times[0]) if times else []
            if len(frames) < 2 or (len(times) > 1 and frames[1].time_ns >= times[1]):
                return GstRtsp.RTSPStatusCode.INVALID_RANGE
        return GstRtsp.RTSPStatusCode.OK

    def has_begun(self):
        if self.holes:
            return self.holes.has_begun()
        return all(len(frames) > 1 for frames in self.tracks.values())

    def answer(self, asked, host, path, body):
        """The content of the response, or None if the request isn't for the card."""
        service = path.rsplit("/", 1)[-1]
        if asked == "GetServices":
            return "".join(
                f"<tds:Service><tds:Namespace>http://www.onvif.org/ver10/{name}/wsdl</tds:Namespace>"
                f"<tds:XAddr>http://{host}/{self.spec.name}/onvif/{name}</tds:XAddr></tds:Service>"
                for name in ("search", "replay", "recording")
            )
        if (service, asked) == ("search", "FindRecordings"):
            return "<SearchToken>search_1</SearchToken>"
        if (service, asked) == ("search", "GetRecordingSearchResults") and ">search_1<" in body:
            # The other channel's recording comes first, and looks just the same.
            numbers = (1, 2) if self.spec.onvif_events == "nvr" else (2, 3) if self.holes else (2,)
            found = "".join(map(self.describe, numbers))
            return f"<ResultList><tt:SearchState>Completed</tt:SearchState>{found}</ResultList>"
        if (service, asked) == ("replay", "GetReplayUri"):
            if self.holes:
                recording = re.search(r"recording_(\d+)<", body)[1]
                return f"<Uri>{self.holes.url(recording)}</Uri>"
            is_own = re.search(r"RecordingToken>recording_2<", body)
            return f"<Uri>rtsp://{host}{self.path if is_own else '/another/card'}</Uri>"
        return None

    def describe(self, number):
        sections = self.holes.sections(number) if self.holes else [self.frames("video")]
        frames, period = [frame for section in sections for frame in section], ""
        if frames and self.spec.card != "empty":
            period = (
                f"<tt:EarliestRecording>{iso_time(frames[0].time_ns)}</tt:EarliestRecording>"
                f"<tt:LatestRecording>{iso_time(frames[-1].time_ns + 10**6)}</tt:LatestRecording>"
            )
        status = "Recording" if period and number != 3 else "Stopped"
        return (
            f"<tt:RecordingInformation><tt:RecordingToken>recording_{number}</tt:RecordingToken>"
            f"<tt:Source><tt:SourceId>source_{number}</tt:SourceId></tt:Source>{period}<tt:Content/>"
            "<tt:Track><tt:TrackToken>video</tt:TrackToken><tt:TrackType>Video</tt:TrackType></tt:Track>"
            f"<tt:RecordingStatus>{status}</tt:RecordingStatus></tt:RecordingInformation>"
        )


class Reader:
    """Feeds one track of one replay. Positions are nanoseconds since 1900, as in a `clock` range."""

    def __init__(self, card, kind, source):
        self.card, self.kind = card, kind
        self.source, self.is_seeking, self.sent, self.is_playing = source, False, 0, False
        # To describe the stream, the server needs some frames before anybody has asked for a time.
        frames = card.frames(kind)[:50]
        self.left = collections.deque(frame._replace(time_ns=frame.time_ns - frames[0].time_ns) for frame in frames)
        self.sought = self.left
        source.connect("need-data", self.send)
        source.connect("seek-data", self.seek)
        source.get_static_pad("src").add_probe(Gst.PadProbeType.EVENT_UPSTREAM, self.seek_keyframe)

    def seek_keyframe(self, _pad, info):
        """Moves a seek back to the keyframe before it, as a demuxer would."""
        event, kind = info.get_event(), self.card.spec.card
        if event.type != Gst.EventType.SEEK or self.is_seeking:
            return Gst.PadProbeReturn.OK
        rate, unit, flags, _, start_ns, stop_type, stop_ns = event.parse_seek()
        lie_ns = LIE_NS if kind == "lying" else 0
        frames = [frame._replace(time_ns=frame.time_ns - lie_ns) for frame in self.card.replay(self.kind, start_ns)]
        self.sought = collections.deque(frames)
        start_ns, stop_ns = min(start_ns - lie_ns, frames[0].time_ns), stop_ns if stop_ns == -1 else stop_ns - lie_ns
        moved = Gst.Event.new_seek(rate, unit, flags, Gst.SeekType.SET, start_ns, stop_type, stop_ns)
        moved.set_seqnum(event.get_seqnum())
        self.is_seeking = True
        self.source.get_static_pad("src").send_event(moved)
        self.is_seeking = False
        return Gst.PadProbeReturn.DROP

    def seek(self, _source, position_ns):
        self.left, self.sent, self.is_playing = self.sought, 0, position_ns > 0
        return True

    def send(self, source, _bytes):
        kind = self.card.spec.card if self.is_playing and self.kind == "video" else "on"
        if kind == "stalled" and self.sent >= PICTURES_BEFORE_STALL:
            return
        if kind == "slow" and self.sent > 1:
            time.sleep(SLOW_PICTURE_S)
        if not self.left:
            source.emit("end-of-stream")
            return
        frame = self.left.popleft()
        buffer = Gst.Buffer.new_wrapped(frame.data)
        buffer.pts = frame.time_ns
        if not frame.key:
            buffer.set_flags(Gst.BufferFlags.DELTA_UNIT)
        self.sent += 1
        source.set_property("caps", frame.caps)
        source.emit("push-buffer", buffer)


class ReplayFactory(GstRtspServer.RTSPOnvifMediaFactory):
    def __init__(self, card):
        super().__init__()
        self.card = card
        self.set_media_gtype(GstRtspServer.RTSPOnvifMedia)
        self.set_replay_support(True)

    def do_create_element(self, _url):
        spec, whole = self.card.spec, Gst.Bin.new()
        for number, kind in enumerate(self.card.tracks):
            track = Gst.parse_bin_from_description(
                "appsrc name=source format=time stream-type=seekable "
                f"! {PAYLOADERS[spec.codec if kind == 'video' else spec.audio]} "
                "! rtponviftimestamp ntp-offset=0 set-e-bit=true set-t-bit=true drop-out-of-segment=false",
                True,
            )
            track.set_name(f"pay{number}")
            Reader(self.card, kind, track.get_by_name("source"))
            whole.add(track)
        return whole
