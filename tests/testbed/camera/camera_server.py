#!/usr/bin/python3
"""RTSP test cameras with a per-frame oracle log.  See README.md beside this file."""

import argparse
import ctypes
import hashlib
import json
import os
import random
import re
import signal
import struct
import sys
import threading
import time

import gi
import gi_lock

gi_lock.install()
gi.require_version("Gst", "1.0")
gi.require_version("GstRtsp", "1.0")
gi.require_version("GstVideo", "1.0")
gi.require_version("GstRtspServer", "1.0")
from gi.repository import GLib, Gst, GstRtsp, GstRtspServer, GstVideo  # noqa: E402

import canned  # noqa: E402
import card  # noqa: E402
import multicast  # noqa: E402

DEFAULTS = {
    "codec": "h264",
    "size": "480x270",
    "pixel": "1/1",
    "fps": "25",
    "scene": "",
    "film": "",
    "canned": "0",
    "gop": "25",
    "bframes": "0",
    "kbit": "800",
    "audio": "none",
    "user": "",
    "password": "",
    "change_after": "",
    "clock": "0",
    "onvif_metadata": "0",
    "onvif": "",
    "onvif_ahead": "0",
    "onvif_events": "",
    "sessions": "",
    "sub": "",
    "discovery": "0",
    "transport": "",
    "multicast": "",
    "linger": "0",
    "start_key": "0",
    "card": "",
    "card_s": "600",
}
ANONYMOUS = "anonymous"
METADATA_PT = 107
CLOCK_BITS = 20
CLOCK_ROWS = 6
MONOTONIC_TO_WALL_NS = time.time_ns() - time.monotonic_ns()


def fail(message):
    print("camera_server: " + message, file=sys.stderr, flush=True)
    sys.exit(2)


# --- specification -----------------------------------------------------------


def parse_size(text, what):
    m = re.fullmatch(r"(\d+)x(\d+)", text)
    if not m:
        raise ValueError(f"{what}: expected WIDTHxHEIGHT, got {text!r}")
    w, h = int(m.group(1)), int(m.group(2))
    if w < 32 or h < 32 or w % 2 or h % 2:
        raise ValueError(f"{what}: {text} must be even and at least 32x32")
    return w, h


class Spec:
    def __init__(self, text):
        name, eq, rest = text.partition("=")
        if not eq or not re.fullmatch(r"[A-Za-z0-9_.-]+", name) or name.startswith("."):
            raise ValueError(f"camera {text!r}: expected NAME=key=value,...")
        self.name = name
        values = dict(DEFAULTS)
        for item in filter(None, rest.split(",")):
            key, eq, value = item.partition("=")
            if not eq or key not in DEFAULTS:
                raise ValueError(f"camera {name}: unknown setting {item!r}")
            values[key] = value
        self.codec = values["codec"]
        if self.codec not in ("h264", "h265", "mjpeg"):
            raise ValueError(f"camera {name}: codec must be h264, h265 or mjpeg")
        self.film = values["film"]
        self.canned = values["canned"] not in ("", "0")
        needs_encoder = ("codec", "bframes", "scene", "film", "clock", "change_after", "start_key", "onvif")
        if self.canned and any(values[key] != DEFAULTS[key] for key in needs_encoder):
            raise ValueError(f"camera {name}: canned goes with none of {', '.join(needs_encoder)}")
        self.pixel = values["pixel"]
        self.transport = values["transport"]
        if self.transport not in ("", "udp", "tls"):
            raise ValueError(f"camera {name}: transport must be udp or tls")
        self.multicast = values["multicast"]
        if self.multicast and not re.fullmatch(r"2(2[4-9]|3\d)(\.\d{1,3}){3}", self.multicast):
            raise ValueError(f"camera {name}: multicast must be the address of a group, such as 239.1.1.1")
        self.linger = values["linger"] not in ("", "0")
        self.scene = values["scene"] and os.path.join(os.path.dirname(__file__), "scenes", values["scene"] + ".jpg")
        if self.scene and not os.path.isfile(self.scene):
            raise ValueError(f"camera {name}: there is no scene {self.scene}")
        self.audio = values["audio"]
        if self.audio not in ("none", "aac", "alaw", "mulaw"):
            raise ValueError(f"camera {name}: audio must be none, aac, alaw or mulaw")
        self.width, self.height = parse_size(values["size"], f"camera {name}: size")
        for key, least in (("fps", 1), ("gop", 1), ("bframes", 0), ("kbit", 16), ("card_s", 1)):
            if not values[key].isdigit() or int(values[key]) < least:
                raise ValueError(f"camera {name}: {key} must be a whole number >= {least}")
            setattr(self, key, int(values[key]))
        self.user, self.password = values["user"], values["password"]
        if bool(self.user) != bool(self.password):
            raise ValueError(f"camera {name}: user and password go together")
        self.change_after, self.change_to = None, None
        if values["change_after"]:
            seconds, _, size = values["change_after"].partition(":")
            try:
                self.change_after = float(seconds)
            except ValueError:
                raise ValueError(f"camera {name}: change_after=SECONDS[:WxH]") from None
            self.change_to = (
                parse_size(size, f"camera {name}: change_after")
                if size
                else (max(32, self.width // 4 * 2), max(32, self.height // 4 * 2))
            )
        self.clock = values["clock"] not in ("", "0")
        self.onvif_metadata = values["onvif_metadata"] not in ("", "0")
        self.sub = values["sub"]
        self.discovery = values["discovery"] not in ("", "0")
        self.onvif_events = values["onvif_events"]
        if self.onvif_events not in ("", "plain", "port", "closing", "nvr"):
            raise ValueError(f"camera {name}: onvif_events must be plain, port, closing or nvr")
        self.onvif = values["onvif"]
        if self.onvif not in ("", "wsse", "digest", "hang"):
            raise ValueError(f"camera {name}: onvif must be wsse, digest or hang")
        self.start_key = values["start_key"] not in ("", "0")
        self.card = values["card"]
        if self.card and (self.card not in card.KINDS or not self.onvif):
            raise ValueError(f"camera {name}: card needs onvif, and must be one of {', '.join(card.KINDS)}")
        try:
            self.onvif_ahead = int(values["onvif_ahead"])
        except ValueError:
            raise ValueError(f"camera {name}: onvif_ahead=SECONDS") from None
        if values["sessions"] and not values["sessions"].isdigit():
            raise ValueError(f"camera {name}: sessions must be a whole number")
        self.sessions = int(values["sessions"]) if values["sessions"] else None

    def video_caps(self, size=None):
        w, h = size or (self.width, self.height)
        return (
            f"video/x-raw,format=I420,width={w},height={h},"
            f"framerate={self.fps}/1,pixel-aspect-ratio={self.pixel}"
        )

    def launch(self):
        if self.codec == "h264":
            # One slice thread: one coded slice per frame, and no idle spinning.
            encoder = (
                f"x264enc {'speed-preset=superfast' if self.bframes else 'speed-preset=ultrafast tune=zerolatency'} "
                f"key-int-max={self.gop} bitrate={self.kbit} threads=1 byte-stream=true "
                f"bframes={self.bframes} b-adapt=false rc-lookahead={self.bframes} sync-lookahead=0 "
                f'option-string="bframes={self.bframes}:scenecut=0:open-gop=0:min-keyint={self.gop}" '
                # Unasked, the payloader settles for a baseline profile, which has no B-frames.
                f"! video/x-h264,stream-format=byte-stream,alignment=au{',profile=main' if self.bframes else ''} "
                "! h264parse config-interval=-1 "
                "! video/x-h264,stream-format=byte-stream,alignment=au "
                "! rtph264pay name=pay0 pt=96 config-interval=0"
            )
        elif self.codec == "mjpeg":
            encoder = "jpegenc ! rtpjpegpay name=pay0 pt=26"
        else:
            encoder = (
                f"x265enc speed-preset=ultrafast {'tune=zerolatency' if not self.bframes else ''} "
                f"key-int-max={self.gop} bitrate={self.kbit} log-level=error "
                f'option-string="keyint={self.gop}:min-keyint={self.gop}:scenecut=0:open-gop=0:'
                f"bframes={self.bframes}:b-adapt=0:rc-lookahead={self.bframes + 1 if self.bframes else 0}:"
                'repeat-headers=1:info=0:pools=none:wpp=0:frame-threads=1" '
                "! video/x-h265,stream-format=byte-stream,alignment=au "
                "! h265parse config-interval=-1 "
                "! video/x-h265,stream-format=byte-stream,alignment=au "
                "! rtph265pay name=pay0 pt=96 config-interval=0"
            )
        if self.scene:
            # Noise shows through the picture, so frames stay distinct.
            encoder = (
                f'gdkpixbufoverlay location="{self.scene}" alpha={1 if self.clock else 0.93} '
                f"offset-y={CLOCK_ROWS if self.clock else 0} "
                f"overlay-width={self.width} overlay-height={self.height} ! {encoder}"
            )
        # The colour bars scroll, and the noise patch makes every frame distinct within a
        # run; a random tint (see Run) tells runs and cameras apart.
        text = (
            "videotestsrc name=vsrc is-live=true do-timestamp=true horizontal-speed=2 "
            f"pattern={'snow' if self.scene else 'smpte'} "
            f"! capsfilter name=vcaps caps={self.video_caps()} ! videobalance name=tint ! {encoder}"
        )
        if self.clock:
            text = (
                "appsrc name=clock is-live=true do-timestamp=true format=time "
                f"caps=video/x-raw,format=GRAY8,width={CLOCK_BITS},height=2,framerate={self.fps}/1 "
                "! videoscale method=nearest-neighbour add-borders=false ! videoconvert "
            ) + text[text.index("! capsfilter") :]
        if self.film:
            text = (
                f"appsrc name=film is-live=true do-timestamp=true format=time caps={self.video_caps()} "
            ) + text[text.index("! capsfilter") :]
        if self.canned:
            text = canned.LAUNCH
        if self.audio == "aac":
            text += (
                " audiotestsrc is-live=true do-timestamp=true wave=pink-noise volume=0.2 "
                "samplesperbuffer=1024 ! audio/x-raw,rate=16000,channels=1 ! audioconvert "
                "! avenc_aac bitrate=32000 ! aacparse "
                "! audio/mpeg,mpegversion=4,stream-format=raw ! rtpmp4gpay name=pay1 pt=97"
            )
        elif self.audio in ("alaw", "mulaw"):
            encode, pay, pt = (
                ("alawenc", "rtppcmapay", 8)
                if self.audio == "alaw"
                else ("mulawenc", "rtppcmupay", 0)
            )
            # 160 samples at 8 kHz: one buffer = 160 bytes = 20 ms = one RTP packet.
            text += (
                " audiotestsrc is-live=true do-timestamp=true wave=pink-noise volume=0.2 "
                "samplesperbuffer=160 ! audio/x-raw,format=S16LE,rate=8000,channels=1 "
                f"! {encode} ! {pay} name=pay1 pt={pt} min-ptime=20000000 max-ptime=20000000"
            )
        if self.onvif_metadata:
            # The packets are built here in full; the stream only has to carry them.
            n = 1 if self.audio == "none" else 2
            text += (
                f" appsrc name=metasrc is-live=true do-timestamp=true format=time "
                "caps=application/x-rtp,media=(string)application,"
                "encoding-name=(string)VND.ONVIF.METADATA,clock-rate=(int)90000,"
                f"payload=(int){METADATA_PT} ! identity name=pay{n}"
            )
        return f"( {text} )"


# --- frame log ---------------------------------------------------------------


def nal_units(data):
    """The NAL units of a byte-stream access unit, without start codes and zero padding."""
    at = data.find(b"\0\0\1")
    while at >= 0:
        start = at + 3
        at = data.find(b"\0\0\1", start)
        # A NAL unit never ends in a zero byte: zeros here belong to the next start code.
        nal = (data[start:at] if at >= 0 else data[start:]).rstrip(b"\0")
        if nal:
            yield nal


def video_digest(codec, data):
    """(digest, number of bytes hashed, is a random access point) of the coded slices."""
    if codec == "mjpeg":
        # RTP carries only the scan; the receiver writes the headers anew.
        at = data.index(b"\xff\xda") + 2
        scan = data[at + int.from_bytes(data[at : at + 2], "big") :].removesuffix(b"\xff\xd9")
        return hashlib.sha256(scan).hexdigest(), len(scan), True
    h = hashlib.sha256()
    size, key = 0, False
    for nal in nal_units(data):
        if codec == "h264":
            kind = nal[0] & 0x1F
            if not 1 <= kind <= 5:
                continue
            key = key or kind == 5
        else:
            kind = (nal[0] >> 1) & 0x3F
            if kind > 31:
                continue
            key = key or 16 <= kind <= 21
        h.update(nal)
        size += len(nal)
    return h.hexdigest(), size, key


class FrameLog:
    """One append-only file per camera; each line goes out in a single write."""

    def __init__(self, directory, name):
        path = os.path.join(directory, name + ".log")
        self.next_run = 0
        try:
            with open(path, "rb") as f:
                for line in f:
                    m = re.search(rb'"run":(\d+)', line)
                    if m:
                        self.next_run = max(self.next_run, int(m.group(1)) + 1)
        except FileNotFoundError:
            pass
        self.fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        # A line cut short by a crash must not swallow the next one.
        if os.fstat(self.fd).st_size:
            with open(path, "rb") as f:
                f.seek(-1, os.SEEK_END)
                if f.read(1) != b"\n":
                    os.write(self.fd, b"\n")
        self.lock = threading.Lock()

    def new_run(self):
        with self.lock:
            run = self.next_run
            self.next_run += 1
            return run

    def write(self, **fields):
        line = json.dumps(fields, separators=(",", ":")) + "\n"
        with self.lock:
            os.write(self.fd, line.encode())


# --- cameras -----------------------------------------------------------------


class Run:
    """One media pipeline instance of a camera."""

    def __init__(self, camera, media):
        self.spec, self.log, self.card = camera.spec, camera.log, camera.card
        self.run = self.log.new_run()
        self.bin = media.get_element()
        self.count = {"video": 0, "audio": 0}
        self.live = True
        if self.spec.canned:
            canned.Player(self.bin.get_by_name("canned"), camera.clip, self.spec.fps, self.spec.kbit)
        else:
            self.choose_tint()
        media.connect("unprepared", self.stopped)
        if self.spec.film:
            self.film_file, self.film_at = None, 0
            self.bin.get_by_name("film").connect("need-data", self.send_film)
        if self.spec.clock:
            self.bin.get_by_name("clock").connect("need-data", self.send_clock)
        for kind, pay in (("video", "pay0"), ("audio", "pay1")):
            if kind == "audio" and self.spec.audio == "none":
                continue
            pad = self.bin.get_by_name(pay).get_static_pad("sink")
            pad.add_probe(
                Gst.PadProbeType.BUFFER | Gst.PadProbeType.BUFFER_LIST, self.probe, kind
            )
            # A camera is not seekable, whatever Range a PLAY request names.
            pad.add_probe(
                Gst.PadProbeType.EVENT_UPSTREAM | Gst.PadProbeType.QUERY_UPSTREAM, self.no_seek
            )
        if self.spec.onvif_metadata:
            self.seq, self.ssrc = 0, int.from_bytes(os.urandom(4), "big")
            self.send_metadata()
            GLib.timeout_add(1000, self.send_metadata)

    def choose_tint(self):
        tint = self.bin.get_by_name("tint")
        for name, least, most in (
            ("contrast", 0.8, 1.0),
            ("brightness", -0.05, 0.05),
            ("hue", -0.5, 0.5),
            ("saturation", 0.7, 1.0),
        ):
            tint.set_property(name, random.uniform(least, most))
        # Every run has the same noise, and one tint in 30,000 maps its greys as another does. So it gets two colours of its own.
        if source := self.bin.get_by_name("vsrc"):
            for name, colour in (("foreground-color", 0xFFFFFFFF), ("background-color", 0xFF000000)):
                source.set_property(name, colour ^ (random.getrandbits(24) & 0x1F1F1F))

    def send_clock(self, source, _bytes):
        interval = 1 / self.spec.fps
        time.sleep(interval - time.time() % interval)
        now_ms = time.time_ns() // 1_000_000
        row = bytes(255 * (now_ms >> bit & 1) for bit in reversed(range(CLOCK_BITS)))
        source.emit("push-buffer", Gst.Buffer.new_wrapped(2 * row))

    def send_film(self, source, _bytes):
        interval = 1 / self.spec.fps
        time.sleep(interval - time.time() % interval)
        length = self.spec.width * self.spec.height * 3 // 2
        with open(self.spec.film, "rb") as file:
            about = os.fstat(file.fileno())
            if self.film_file != (about.st_ino, about.st_mtime_ns):
                self.film_file, self.film_at = (about.st_ino, about.st_mtime_ns), 0
            file.seek(min(self.film_at, about.st_size - length))
            self.film_at += length
            source.emit("push-buffer", Gst.Buffer.new_wrapped(file.read(length)))

    def stopped(self, _media):
        self.live = False

    def probe(self, pad, info, kind):
        wall_us = time.time_ns() // 1000
        if info.type & Gst.PadProbeType.BUFFER_LIST:
            frames = info.get_buffer_list()
            for i in range(frames.length()):
                self.frame(pad, frames.get(i), kind, wall_us)
        else:
            self.frame(pad, info.get_buffer(), kind, wall_us)
        return Gst.PadProbeReturn.OK

    def no_seek(self, _pad, info):
        if info.type & Gst.PadProbeType.QUERY_UPSTREAM:
            refused = info.get_query().type == Gst.QueryType.SEEKING
        else:
            refused = info.get_event().type == Gst.EventType.SEEK
        return Gst.PadProbeReturn.DROP if refused else Gst.PadProbeReturn.OK

    def frame(self, pad, buffer, kind, wall_us):
        data = buffer.extract_dup(0, buffer.get_size())
        if kind == "video":
            digest, size, key = video_digest(self.spec.codec, data)
            if not size:
                return  # parameter sets alone are not a frame
        else:
            digest, size, key = hashlib.sha256(data).hexdigest(), len(data), True
        n = self.count[kind]
        self.count[kind] = n + 1
        pts_ns = self.running_time(pad, buffer.pts)
        self.log.write(
            t=kind,
            run=self.run,
            n=n,
            wall_us=wall_us,
            pts_ns=pts_ns,
            key=key,
            bytes=size,
            sha256=digest,
        )
        if self.card:
            self.card.add(kind, self.wall_time_ns(pts_ns), key, data, pad.get_current_caps())
        if kind == "video" and n == 0 and self.spec.change_after is not None:
            GLib.timeout_add(int(self.spec.change_after * 1000), self.change)

    def wall_time_ns(self, pts_ns):
        """When a frame was taken, however long it has waited for the encoder. The pipeline's clock is monotonic."""
        return self.bin.get_base_time() + pts_ns + MONOTONIC_TO_WALL_NS

    @staticmethod
    def running_time(pad, pts):
        """Time since the pipeline started; the encoders' own offset is taken out."""
        event = pad.get_sticky_event(Gst.EventType.SEGMENT, 0)
        if event is None or pts == Gst.CLOCK_TIME_NONE:
            return None
        time_ns = event.parse_segment().to_running_time(Gst.Format.TIME, pts)
        return time_ns if time_ns != Gst.CLOCK_TIME_NONE else None

    def change(self):
        if self.live:
            caps = Gst.Caps.from_string(self.spec.video_caps(self.spec.change_to))
            self.bin.get_by_name("vcaps").set_property("caps", caps)
        return GLib.SOURCE_REMOVE

    def force_keyframe(self):
        """The encoder's next picture is an IDR, as after SetSynchronizationPoint at a camera."""
        if self.live:
            event = GstVideo.video_event_new_upstream_force_key_unit(Gst.CLOCK_TIME_NONE, True, 0)
            self.bin.get_by_name("pay0").get_static_pad("sink").push_event(event)
        return GLib.SOURCE_REMOVE

    def send_metadata(self):
        if not self.live:
            return GLib.SOURCE_REMOVE
        now = time.time()
        utc = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(now)) + f".{int(now * 1000) % 1000:03d}Z"
        document = (
            '<?xml version="1.0" encoding="UTF-8"?>'
            '<tt:MetadataStream xmlns:tt="http://www.onvif.org/ver10/schema" '
            'xmlns:wsnt="http://docs.oasis-open.org/wsn/b-2"><tt:Event><wsnt:NotificationMessage>'
            "<wsnt:Topic>tns1:VideoSource/MotionAlarm</wsnt:Topic><wsnt:Message>"
            f'<tt:Message UtcTime="{utc}" PropertyOperation="Changed"><tt:Data>'
            f'<tt:SimpleItem Name="State" Value="{"true" if self.seq % 2 else "false"}"/>'
            "</tt:Data></tt:Message></wsnt:Message></wsnt:NotificationMessage></tt:Event>"
            "</tt:MetadataStream>"
        )
        header = struct.pack(
            ">BBHII",
            0x80,
            0x80 | METADATA_PT,
            self.seq & 0xFFFF,
            int(time.monotonic() * 90000) & 0xFFFFFFFF,
            self.ssrc,
        )
        self.seq += 1
        self.bin.get_by_name("metasrc").emit(
            "push-buffer", Gst.Buffer.new_wrapped(header + document.encode())
        )
        return GLib.SOURCE_CONTINUE


class Camera:
    def __init__(self, spec, log_dir):
        self.spec = spec
        self.log = FrameLog(log_dir, spec.name)
        self.factory = GstRtspServer.RTSPMediaFactory()
        self.clip = canned.encode(spec.video_caps(), spec.gop) if spec.canned else []
        self.factory.set_launch(spec.launch())
        self.factory.set_shared(True)
        self.factory.set_stop_on_disconnect(not spec.linger)
        if spec.transport == "udp":
            self.factory.set_protocols(GstRtsp.RTSPLowerTrans.UDP)
        self.group = multicast.Group(spec, self.factory) if spec.multicast else None
        self.run = None
        self.card = card.Card(spec) if spec.card else None
        self.clients = set()  # that have a session, if those are counted
        self.factory.connect("media-configure", self.configure)

    def configure(self, _factory, media):
        self.run = Run(self, media)

    def force_keyframe(self):
        """Called on any thread."""
        if self.run:
            GLib.idle_add(self.run.force_keyframe)


def is_card(context):
    """Whether the request is that of a camera's own card."""
    return context.request.get_header(GstRtsp.RTSPHeaderField.USER_AGENT, 0)[1] == card.USER_AGENT


def start_with_keyframes(client, cameras):
    eager = {"/" + c.spec.name: c for c in cameras if c.spec.start_key}

    def played(_client, context):
        if camera := eager.get(context.uri.abspath.rstrip("/")):
            camera.force_keyframe()

    if eager:
        client.connect("play-request", played)


def limit_sessions(client, cameras):
    """Refuses a SETUP beyond the sessions that a camera serves; DESCRIBE takes none."""
    limited = {c.spec.name: c for c in cameras if c.spec.sessions is not None}

    def setup(_client, context):
        camera = limited.get(context.uri.abspath.split("/")[1])
        if camera is not None and client not in camera.clients and not is_card(context):
            if len(camera.clients) >= camera.spec.sessions:
                return GstRtsp.RTSPStatusCode.NOT_ENOUGH_BANDWIDTH
            camera.clients.add(client)
        return GstRtsp.RTSPStatusCode.OK

    def gone(*_):
        for camera in limited.values():
            camera.clients.discard(client)

    if limited:
        client.connect("pre-setup-request", setup)
        client.connect("teardown-request", gone)
        client.connect("closed", gone)


def log_logins(client, log_dir):
    """Notes each DESCRIBE with credentials: a real camera counts the wrong ones towards a lockout."""

    def before(_client, context):
        has_login = context.request.get_header(GstRtsp.RTSPHeaderField.AUTHORIZATION, 0)[0] == GstRtsp.RTSPResult.OK
        if has_login and not is_card(context):
            with open(os.path.join(log_dir, "logins"), "a", encoding="utf-8") as file:
                file.write(context.uri.abspath + "\n")
        return GstRtsp.RTSPStatusCode.OK

    client.connect("pre-describe-request", before)


def set_up_auth(server, cameras, methods):
    """Digest and/or basic credentials; cameras without a user stay open to everyone."""
    if not any(c.spec.user for c in cameras):
        return
    auth = GstRtspServer.RTSPAuth()
    flags = {
        "digest": GstRtsp.RTSPAuthMethod.DIGEST,
        "basic": GstRtsp.RTSPAuthMethod.BASIC,
    }
    auth.set_supported_methods(flags[methods])
    auth.set_realm("camera")

    def token_for(role):
        token = GstRtspServer.RTSPToken.new()
        token.set_string("media.factory.role", role)
        return token

    auth.set_default_token(token_for(ANONYMOUS))
    passwords = {}
    for c in cameras:
        user, password = c.spec.user, c.spec.password
        if not user or passwords.get(user) == password:
            continue
        if user in passwords:
            fail(f"user {user!r} has two different passwords")
        passwords[user] = password
        token = token_for("user:" + user)
        if methods == "digest":
            auth.add_digest(user, password, token)
        else:
            auth.add_basic(GstRtspServer.RTSPAuth.make_basic(user, password), token)
    for c in cameras:
        permissions = GstRtspServer.RTSPPermissions.new()

        def grant(role, construct):
            permissions.add_permission_for_role(role, "media.factory.access", True)
            permissions.add_permission_for_role(role, "media.factory.construct", construct)

        # Access without construct is what makes the server answer 401, not 404.
        grant(ANONYMOUS, not c.spec.user)
        for user in passwords:
            grant("user:" + user, not c.spec.user or c.spec.user == user)
        c.factory.set_permissions(permissions)
        if c.card:
            c.card.factory.set_permissions(permissions)
    server.set_auth(auth)


# --- process -----------------------------------------------------------------


def follow_parent(parent):
    """Stop when the parent process is gone.

    The kernel also raises the signal when only the parent's spawning thread ends,
    so the handler looks whether the process itself has changed.
    """

    def check(*_):
        if os.getppid() != parent:
            os._exit(0)
        return GLib.SOURCE_CONTINUE

    GLib.unix_signal_add(GLib.PRIORITY_HIGH, signal.SIGUSR2, check)
    pr_set_pdeathsig = 1
    if ctypes.CDLL(None, use_errno=True).prctl(pr_set_pdeathsig, signal.SIGUSR2, 0, 0, 0):
        fail("prctl(PR_SET_PDEATHSIG): " + os.strerror(ctypes.get_errno()))
    GLib.timeout_add(1000, check)
    check()


def main():
    parent = os.getppid()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=8554, help="0 takes any free port")
    parser.add_argument("--onvif-port", type=int, default=0, help="0 takes any free port")
    parser.add_argument("--tls-port", type=int, default=0, help="0 takes any free port")
    parser.add_argument("--log-dir", required=True)
    parser.add_argument("--camera", action="append", required=True, metavar="NAME=SPEC")
    parser.add_argument("--auth", choices=("digest", "basic"), default="digest")
    parser.add_argument("--discovery", action="store_true")
    parser.add_argument("--die-with-parent", action="store_true")
    args = parser.parse_args()

    Gst.init(None)
    if args.die_with_parent:
        follow_parent(parent)
    try:
        specs = [Spec(text) for text in args.camera]
    except ValueError as e:
        fail(str(e))
    by_name = {s.name: s for s in specs}
    if any(s.sub and s.sub not in by_name for s in specs):
        fail("sub must name another camera")
    if len(by_name) != len(specs):
        fail("camera names must be distinct")
    try:
        os.makedirs(args.log_dir, exist_ok=True)
        cameras = [Camera(s, args.log_dir) for s in specs]
    except OSError as e:
        fail(str(e))

    cards = [c.card for c in cameras if c.card]
    server = GstRtspServer.RTSPOnvifServer() if cards else GstRtspServer.RTSPServer()
    server.set_address(args.address)
    server.set_service(str(args.port))
    # Queue for a slow interleaved client rather than discard what it has not read.
    server.connect("client-connected", lambda _s, client: client.set_property("drop-backlog", False))
    server.connect("client-connected", lambda _s, client: limit_sessions(client, cameras))
    server.connect("client-connected", lambda _s, client: start_with_keyframes(client, cameras))
    if any(s.user for s in specs):
        server.connect("client-connected", lambda _s, client: log_logins(client, args.log_dir))
    for c in cameras:
        server.get_mount_points().add_factory("/" + c.spec.name, c.factory)
    for one in cards:
        server.get_mount_points().add_factory(one.path, one.factory)
        server.connect("client-connected", lambda _s, client, one=one: client.connect("pre-play-request", one.check_play))
    set_up_auth(server, cameras, args.auth)
    try:
        if args.port:
            server.create_socket(None).close()
        attached = server.attach(None)
    except GLib.Error as e:
        fail(f"cannot listen on {args.address}:{args.port}: {e.message}")
    if not attached:
        fail(f"cannot listen on {args.address}:{args.port}")

    for sig in (signal.SIGTERM, signal.SIGINT):
        GLib.unix_signal_add(GLib.PRIORITY_HIGH, sig, lambda *_: os._exit(0))
    # Media that clients abandoned without TEARDOWN end with their expired sessions.
    GLib.timeout_add_seconds(2, lambda: (server.get_session_pool().cleanup(), True)[1])

    host = f"[{args.address}]" if ":" in args.address else args.address
    port = server.get_bound_port()
    urls = [f"rtsp://{host}:{port}/{c.spec.name}" for c in cameras]
    for c, url in zip(cameras, urls):
        if c.group:
            c.group.url = url
    if any(s.transport == "tls" for s in specs):
        import tls_front

        tls_port = tls_front.start(args.address, args.tls_port, port, args.log_dir)
        urls += [f"rtsps://{host}:{tls_port}/{s.name}" for s in specs if s.transport == "tls"]
    if any(s.onvif for s in specs):
        # Imported only here, so that cameras without ONVIF start sooner.
        import discovery_server
        import onvif_server

        services = [
            onvif_server.Service(c.spec, by_name.get(c.spec.sub), port, c.force_keyframe, c.card, c.group, args.log_dir)
            for c in cameras
            if c.spec.onvif
        ]
        try:
            onvif = onvif_server.Server(args.address, args.onvif_port, services)
        except OSError as e:
            fail(f"cannot listen on {args.address}:{args.onvif_port}: {e}")
        urls += [onvif.url(service.spec.name) for service in services]
        found = {s.name: onvif.url(s.name) for s in specs if s.onvif and (s.discovery or args.discovery)}
        if found:
            discovery_server.start(args.address, found)
    for one in cards:
        one.start(f"rtsp://{host}:{port}/{one.spec.name}")

    def announce():
        if not all(one.has_begun() for one in cards):
            return GLib.SOURCE_CONTINUE
        print("ready " + " ".join(urls), flush=True)
        return GLib.SOURCE_REMOVE

    if announce():
        GLib.timeout_add(20, announce)
    GLib.MainLoop().run()


if __name__ == "__main__":
    main()
