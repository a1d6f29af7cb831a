#!/usr/bin/env python3
"""A Holdfast module that finds people with facebook/detr-resnet-50. See docs/guide/module-tutorial.md.

    people.py MODEL_FOLDER < video.mp4
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass

# A module has no network, so the libraries must not try it.
os.environ["HF_HUB_OFFLINE"] = "1"

import torch  # type: ignore[import-not-found]
from PIL import Image, ImageChops  # type: ignore[import-not-found]
from transformers import DetrForObjectDetection, DetrImageProcessor  # type: ignore[import-not-found]

SIZE = (640, 480)
# The model takes about a second for a picture.
EVERY_S = 2
SCORE_MIN = 0.9
# Movement: in a picture a tenth as wide, so many pixels have changed by so many grey levels.
MOVED_PIXELS, MOVED_LEVELS = 6, 20
COUNT_DIGITS_MAX = 15


@dataclass
class Person:
    score: float
    area: dict[str, float]


class Finder:
    def __init__(self, folder: str) -> None:
        torch.set_num_threads(1)
        # oneDNN compiles code while it runs, which the packaged units forbid.
        torch.backends.mkldnn.enabled = False
        self.processor = DetrImageProcessor.from_pretrained(folder)
        self.model = DetrForObjectDetection.from_pretrained(folder).eval()

    def people(self, picture: Image.Image) -> list[Person]:
        with torch.inference_mode():
            outputs = self.model(**self.processor(images=picture, do_resize=False, return_tensors="pt"))
        found = self.processor.post_process_object_detection(outputs, threshold=SCORE_MIN)[0]
        people = []
        for score, label, box in zip(found["scores"], found["labels"], found["boxes"], strict=True):
            # A box may reach beyond the picture, and an event's area may not.
            left, top, right, bottom = box.clamp(0, 1).tolist()
            if self.model.config.id2label[int(label)] == "person" and left < right and top < bottom:
                area = {"x": left, "y": top, "width": right - left, "height": bottom - top}
                people.append(Person(float(score), area))
        return people


def pictures() -> Iterator[tuple[int, Image.Image]]:
    """Pictures of the video on standard input, each with its time in seconds."""
    filters = f"fps=1/{EVERY_S}:start_time=0:round=up,scale={SIZE[0]}:{SIZE[1]}"
    reading = "-v error -nostdin -filter_threads 1 -threads 1 -probesize 32 -f mp4 -i pipe:0"
    writing = "-threads 1 -pix_fmt rgb24 -f rawvideo pipe:1"
    command = ["ffmpeg", *reading.split(), "-vf", filters, *writing.split()]
    length, at = 3 * SIZE[0] * SIZE[1], 0
    with subprocess.Popen(command, stdout=subprocess.PIPE) as ffmpeg:
        while ffmpeg.stdout and len(pixels := ffmpeg.stdout.read(length)) == length:
            yield at, Image.frombytes("RGB", SIZE, pixels)
            at += EVERY_S
    if ffmpeg.returncode:
        sys.exit(f"ffmpeg failed with status {ffmpeg.returncode}")


def has_moved(before: Image.Image, after: Image.Image) -> bool:
    difference = ImageChops.difference(before.convert("L").reduce(10), after.convert("L").reduce(10))
    return bool(sum(difference.histogram()[MOVED_LEVELS:]) >= MOVED_PIXELS)


def last_count() -> int:
    """The state may come from another machine, so it is checked like any input."""
    state = os.environ.get("HOLDFAST_STATE", "")
    return int(state) if state.isascii() and state.isdigit() and len(state) <= COUNT_DIGITS_MAX else 0


def say(**line: object) -> None:
    print(json.dumps(line), flush=True)


def main() -> None:
    if len(sys.argv) != 2 or not os.path.isfile(os.path.join(sys.argv[1], "config.json")):
        sys.exit("usage: people.py MODEL_FOLDER, where the folder has the model's config.json and is listed in `read`")
    finder, count, before = Finder(sys.argv[1]), last_count(), None
    for at, picture in pictures():
        if before is not None and has_moved(before, picture) and (people := finder.people(picture)):
            for person in people:
                count += 1
                say(kind="person", at=at, until=at + 1, score=person.score, area=person.area, text=f"sighting {count}")
            say(state=str(count))
        say(seen=at)
        before = picture


if __name__ == "__main__":
    main()
