#!/usr/bin/python3
"""Plays an RTSP URL with a real client, and prints one line of JSON for each frame.

Digests are those of the cameras' logs (camera/README.md). The last line is `ended`; all others are the client's.
"""

import argparse
import hashlib
import json
import os
import re
import socket
import subprocess
import sys
import time

import gi

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "camera"))
from camera_server import video_digest

gi.require_version("Gst", "1.0")
from gi.repository import Gio, Gst  # noqa: E402

NTP_TO_UNIX_US = 2_208_988_800_000_000
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]
FFMPEG_NO_TIME = -(1 << 63)
DECODER_ERROR = re.compile(r"\[(h264|hevc|mjpeg|aac) @ \w+\] \[error\]")
VIDEO_CODECS = ("h264", "h265", "mjpeg")
# By RTP's name: the codec, and what makes frames of its packets.
DEPAYLOADERS = {
    "H264": ("h264", "rtph264depay ! video/x-h264,stream-format=byte-stream,alignment=au"),
    "H265": ("h265", "rtph265depay ! video/x-h265,stream-format=byte-stream,alignment=au"),
    "JPEG": ("mjpeg", "rtpjpegdepay"),
    "MPEG4-GENERIC": ("aac", "rtpmp4gdepay"),
    "PCMA": ("alaw", "rtppcmadepay"),
    "PCMU": ("mulaw", "rtppcmudepay"),
}


def say(line):
    """In one write, since threads and child processes share the output."""
    os.write(1, f"{line}\n".encode())


def report(codec, data, pts_us, reported=None):
    is_video = codec in VIDEO_CODECS
    if codec == "mjpeg":
        data = data.removesuffix(b"\xff\xd9")  # ffmpeg adds an end marker, also if there is one
    digest, size, _ = video_digest(codec, data) if is_video else (hashlib.sha256(data).hexdigest(), len(data), True)
    if size:
        frame = {"sha256": digest, "arrived": time.time_ns() // 1000, "pts_us": pts_us, "reported": reported}
        say(("video " if is_video else "audio ") + json.dumps(frame))


def ffmpeg(args, source, decode=False):
    """Each track's bytes go into a file, and a list of packets says where to cut them.

    Digests don't cover parameter sets or JPEG headers. With `decode`, it ends at a decoder's first error.
    """
    tracks = ["v", "a"] if args.sound else ["v"]
    paths = [os.path.join(args.dir, track) for track in tracks]
    command = [*WITH_PARENT, "ffmpeg", "-nostdin", "-y", "-v", "level+warning", "-fpsprobesize", "0"]
    command += ["-threads", "1", *source, *(["-f", "null", "-"] if decode else [])]
    copy = ["-c", "copy", "-flush_packets", "1"]
    for track, path in zip(tracks, paths, strict=True):
        command += ["-map", f"0:{track}", *copy, "-f", "data", path]
    for track in tracks:
        command += ["-map", f"0:{track}"]
    command += [*copy, "-max_interleave_delta", "1", "-f", "framecrc", "-"]
    files = [os.open(path, os.O_RDONLY | os.O_CREAT) for path in paths]
    codecs, ticks_us = [], []
    for line in subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout:
        if line.startswith("#tb"):
            numerator, denominator = line.split()[-1].split("/")
            ticks_us.append(1e6 * int(numerator) / int(denominator))
        elif line.startswith("#codec_id"):
            codecs.append(line.split()[-1].replace("hevc", "h265"))
        elif packet := re.match(r"(\d), +\S+, +(\S+), +\S+, +(\d+),", line):
            track, pts, size = map(int, packet.groups())
            # With B-frames, ffmpeg leaves the first picture of any RTSP stream without a time.
            pts_us = 0 if pts == FFMPEG_NO_TIME else round(pts * ticks_us[track])
            report(codecs[track], os.read(files[track], size), pts_us)
        elif not line.startswith("#"):
            say(line.rstrip())
            if decode and DECODER_ERROR.match(line):
                return


def gstreamer(args):
    Gst.init(None)
    pipeline, source = Gst.Pipeline(), Gst.ElementFactory.make("rtspsrc")
    source.set_property("location", args.url)
    source.set_property("latency", 200)
    source.set_property("add-reference-timestamp-meta", True)
    if args.transport == "tls":
        source.set_property("tls-database", Gio.TlsFileDatabase.new(args.authority))
    else:
        Gst.util_set_object_arg(source, "protocols", args.transport)

    def take(sink, codec):
        buffer = sink.emit("pull-sample").get_buffer()
        meta = buffer.get_reference_timestamp_meta(None)
        reported = meta.timestamp // 1000 - NTP_TO_UNIX_US if meta else None
        report(codec, buffer.extract_dup(0, buffer.get_size()), buffer.pts // 1000, reported)
        return Gst.FlowReturn.OK

    def add_track(_source, pad):
        codec, depayloader = DEPAYLOADERS[pad.get_current_caps().get_structure(0).get_string("encoding-name")]
        text = f"{depayloader} ! appsink name=sink emit-signals=true sync=false async=false"
        track = Gst.parse_bin_from_description(text, True)
        track.get_by_name("sink").connect("new-sample", take, codec)
        pipeline.add(track)
        track.sync_state_with_parent()
        pad.link(track.get_static_pad("sink"))

    source.connect("pad-added", add_track)
    pipeline.add(source)
    pipeline.set_state(Gst.State.PLAYING)
    kinds = Gst.MessageType.EOS | Gst.MessageType.ERROR | Gst.MessageType.WARNING
    while (message := pipeline.get_bus().timed_pop_filtered(Gst.CLOCK_TIME_NONE, kinds)).type != Gst.MessageType.EOS:
        if message.type == Gst.MessageType.ERROR:
            say(message.parse_error())
            break
        say(message.parse_warning())


def mediamtx(args):
    """ffmpeg reads from it. MediaMTX disconnects its readers when it loses its source."""
    # An address of this process alone, so that no other takes the port.
    address = socket.inet_ntoa((0x7F400000 + os.getpid()).to_bytes(4, "big")) + ":28554"
    transport = "udp" if args.transport == "udp" else "tcp"
    path = {"source": args.url, "rtspTransport": transport, "sourceOnDemand": True, "sourceOnDemandStartTimeout": "60s"}
    if args.range_from:
        start = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(args.range_from))
        path |= {"rtspRangeType": "clock", "rtspRangeStart": start}
    config = dict.fromkeys(("rtmp", "hls", "webrtc", "srt"), False)
    config |= {"rtspAddress": address, "rtspTransports": ["tcp"], "paths": {"camera": path}}
    file = os.path.join(args.dir, "mediamtx.yml")
    with open(file, "w", encoding="utf-8") as output:
        json.dump(config, output)
    environment = os.environ | ({"SSL_CERT_FILE": args.authority} if args.authority else {})
    command = [*WITH_PARENT, args.mediamtx, file]
    server = subprocess.Popen(command, env=environment, cwd=args.dir, stdout=subprocess.PIPE)
    for line in server.stdout:
        say(line.decode().rstrip())
        if b"[RTSP]" in line:
            subprocess.Popen([*WITH_PARENT, "cat"], stdin=server.stdout)
            ffmpeg(args, ["-rtsp_transport", "tcp", "-i", f"rtsp://{address}/camera"])
            return


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("client", choices=("ffmpeg", "gstreamer", "mediamtx"))
    parser.add_argument("transport", choices=("tcp", "udp", "tls", "sdp"), help="sdp: the URL is a file, for ffmpeg")
    parser.add_argument("url")
    parser.add_argument("--dir", required=True, help="an empty folder")
    parser.add_argument("--sound", action="store_true", help="ffmpeg reads the sound, and fails without")
    parser.add_argument("--authority", help="the certificate to trust; ffmpeg 5 checks none")
    parser.add_argument("--range-from", type=int, help="Unix time, which MediaMTX asks for with `Range: clock=`")
    parser.add_argument("--mediamtx", default="mediamtx", help="the program")
    args = parser.parse_args()
    if args.client == "gstreamer":
        gstreamer(args)
    elif args.client == "mediamtx":
        mediamtx(args)
    elif args.transport == "sdp":
        ffmpeg(args, ["-protocol_whitelist", "file,udp,rtp", "-i", args.url])
    else:
        ffmpeg(args, ["-rtsp_transport", "udp" if args.transport == "udp" else "tcp", "-i", args.url], decode=True)
    say("ended")
    os._exit(0)


if __name__ == "__main__":
    main()
