"""A camera that encodes nothing while it runs, so that many of them leave the machine to the programs under test.

It repeats one group of pictures. Random bytes at the end of each make up the bit rate, and keep the frames distinct.
"""

import os
import time

from gi.repository import Gst

CAPS = "video/x-h264,stream-format=byte-stream,alignment=au"
LAUNCH = f"appsrc name=canned is-live=true format=time caps={CAPS} ! rtph264pay name=pay0 pt=96"
PADDING_MIN = 16


def encode(raw_caps: str, pictures: int) -> list[bytes]:
    """Returns a group of so many pictures, of which the first has the parameter sets."""
    pipeline = Gst.parse_launch(
        f"videotestsrc num-buffers={pictures} pattern=ball ! {raw_caps} "
        f"! x264enc speed-preset=ultrafast tune=zerolatency threads=1 key-int-max={pictures} pass=quant "
        f"! {CAPS} ! appsink name=out sync=false"
    )
    pipeline.set_state(Gst.State.PLAYING)
    buffers = [pipeline.get_by_name("out").emit("pull-sample").get_buffer() for _ in range(pictures)]
    pipeline.set_state(Gst.State.NULL)
    return [buffer.extract_dup(0, buffer.get_size()) for buffer in buffers]


class Player:
    """Feeds one pipeline. After a delay it catches up, and leaves no picture out."""

    def __init__(self, source: Gst.Element, clip: list[bytes], fps: int, kbit: int) -> None:
        self.clip = clip
        self.interval_ns = Gst.SECOND // fps
        self.frame_bytes = kbit * 125 // fps
        self.sent = 0
        self.began_ns = 0
        source.connect("need-data", self.send)

    def send(self, source: Gst.Element, _bytes: int) -> None:
        self.began_ns = self.began_ns or time.monotonic_ns()
        due_ns = self.began_ns + self.sent * self.interval_ns
        time.sleep(max(0, due_ns - time.monotonic_ns()) / Gst.SECOND)
        picture = self.clip[self.sent % len(self.clip)]
        # Zeros could form a start code.
        padding = os.urandom(max(PADDING_MIN, self.frame_bytes - len(picture))).replace(b"\0", b"\1")
        buffer = Gst.Buffer.new_wrapped(picture + padding)
        buffer.pts = buffer.dts = due_ns - source.get_base_time()
        buffer.duration = self.interval_ns
        self.sent += 1
        source.emit("push-buffer", buffer)
