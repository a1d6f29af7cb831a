"""A card with holes, and an RTSP server of its own: GStreamer's can't replay a time without frames.  See README.md
beside this file."""

import calendar
import re
import socketserver
import struct
import threading
import time

KINDS = ("holes", "holes_closing", "holes_refusing", "mute")
SECOND_NS = 10**9
AGE_NS = 3600 * SECOND_NS
# When each section begins, after the first, and in which recording it is.
SECTIONS = ((0, 2), (20, 2), (220, 2), (260, 3), (900, 2))
SECTION_PICTURES = 25
NTP_TO_UNIX_S = 2_208_988_800
PAYLOAD_MAX = 1400
SDP = (
    "v=0\r\no=- 0 0 IN IP4 0.0.0.0\r\ns=card\r\nt=0 0\r\n"
    "m=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:video\r\n"
)


class Holes(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, card, address):
        super().__init__((address, 0), Session)
        self.card, self.began_ns = card, int(time.time()) * SECOND_NS - AGE_NS
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def has_begun(self):
        return len(self.card.frames("video")) >= len(SECTIONS) * SECTION_PICTURES

    def sections(self, recording):
        """The camera's first pictures, dated into the past."""
        frames, found = self.card.frames("video"), []
        for number, (after_s, own) in enumerate(SECTIONS):
            part = frames[number * SECTION_PICTURES :][:SECTION_PICTURES]
            if own == recording:
                shift_ns = self.began_ns + after_s * SECOND_NS - part[0].time_ns
                found.append([frame._replace(time_ns=frame.time_ns + shift_ns) for frame in part])
        return found

    def url(self, recording):
        host, port = self.server_address
        return f"rtsp://{host}:{port}/{recording}"


class Session(socketserver.StreamRequestHandler):
    sequence = 0

    def handle(self):
        while head := b"".join(iter(lambda: self.rfile.readline().lstrip(b"\r\n"), b"")).decode():
            method, url = head.split()[:2]
            status, headers, body, frames = "200 OK", "Session: 1\r\n", "", []
            if method == "DESCRIBE":
                headers, body = f"Content-Base: {url}/\r\nContent-Type: application/sdp\r\n", SDP
            elif method == "SETUP":
                headers += "Transport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n"
            elif method == "PLAY":
                frames = self.frames(int(url.split("/")[3]), head)
            kind = self.server.card.spec.card if method == "PLAY" and not frames else None
            if kind == "holes_refusing":
                status = "404 Not Found"
            sequence = re.search(r"CSeq: (\d+)", head)[1]
            answer = f"RTSP/1.0 {status}\r\nCSeq: {sequence}\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}"
            self.wfile.write(answer.encode())
            if kind == "holes_closing":
                return
            for frame in frames:
                self.send(frame, frame is frames[-1])

    def frames(self, recording, head):
        """The first section that reaches into the range, and no further one."""
        times = re.findall(r"\d{8}T\d{6}", head)
        start_ns, end_ns = (calendar.timegm(time.strptime(one, "%Y%m%dT%H%M%S")) * SECOND_NS for one in times)
        sections = self.server.sections(recording) if self.server.card.spec.card != "mute" else []
        return next((one for one in sections if start_ns <= one[-1].time_ns and one[0].time_ns < end_ns), [])

    def send(self, frame, ends_section):
        payloads = []
        for nal in filter(None, (nal.rstrip(b"\0") for nal in frame.data.split(b"\0\0\1"))):
            parts = [nal[at : at + PAYLOAD_MAX] for at in range(1, len(nal), PAYLOAD_MAX)]
            ends = [0x80] + [0] * (len(parts) - 2) + [0x40]
            heads = [bytes([nal[0] & 0xE0 | 28, end | nal[0] & 31]) for end in ends]
            fragments = [head + part for head, part in zip(heads, parts, strict=False)]
            payloads += fragments if len(parts) > 1 else [nal]
        ntp = ((frame.time_ns + NTP_TO_UNIX_S * SECOND_NS) << 32) // SECOND_NS % 2**64
        stamp = struct.pack("!HHQB3x", 0xABAC, 3, ntp, frame.key << 7 | ends_section << 6)
        for number, payload in enumerate(payloads):
            self.sequence += 1
            marker, ticks = number == len(payloads) - 1, frame.time_ns * 9 // 10**5 % 2**32
            packet = struct.pack("!BBHII", 0x90, marker << 7 | 96, self.sequence, ticks, 1) + stamp + payload
            self.wfile.write(struct.pack("!cBH", b"$", 0, len(packet)) + packet)
