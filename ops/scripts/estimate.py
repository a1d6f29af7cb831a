"""Says each minute how long ops/setup.sh will still take, until its input is closed.

The input is cargo's messages in JSON. Each piece of work has the time that it takes on the reference machine with as
many cores as this one has. The pieces that are done show how much faster or slower this machine is.
"""

import argparse
import json
import math
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

# CPU-seconds on the reference machine.
LIBRARY = 0.9
OWN_MEGABYTE = 50.0
ROCKSDB = 290.0
OPTIMISED = 3.0
# Our crates wait for each other, and RocksDB has few units, so further cores don't help them.
CORES_USED = 3
# Until about this much work is done, the machine's speed is still mostly assumed.
ASSUMED = 60.0


def seconds_left(total: float, done: float, elapsed: float) -> float:
    """`total` and `done` are in seconds of the reference machine.

    >>> seconds_left(600, 0, 0), seconds_left(600, 300, 300)
    (600.0, 300.0)
    >>> seconds_left(600, 300, 120), seconds_left(600, 300, 660)
    (150.0, 600.0)
    """
    return (total - done) * (elapsed + ASSUMED) / (done + ASSUMED)


def sentence(total: float, done: float, elapsed: float) -> str:
    """
    >>> sentence(600, 599, 600)
    'about 1 min left'
    >>> sentence(600, 600, 660)
    'still working after 11 min'
    """
    if done >= total:
        return f"still working after {round(elapsed / 60)} min"
    return f"about {math.ceil(seconds_left(total, done, elapsed) / 60)} min left"


def crates(selection: list[str], cores: int) -> dict[str, float]:
    """The seconds of each crate that the packages need, by the name of a library's folder or the path of ours."""
    command = ["cargo", "tree", "--locked", "--edges=normal,build", "--prefix=none", *selection]
    tree = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    seconds = {}
    for line in filter(None, tree.splitlines()):
        name, version = line.split()[:2]
        if " (/" in line:
            folder = Path(line.removesuffix(" (*)").split(" (", 1)[1].removesuffix(")"))
            size = sum(file.stat().st_size for file in (folder / "src").rglob("*.rs"))
            seconds[str(folder)] = OWN_MEGABYTE * size / 1e6 / min(cores, CORES_USED)
        else:
            seconds[f"{name}-{version[1:]}"] = LIBRARY / cores
    return seconds


def read_messages(was_fresh: dict[str, bool]) -> None:
    for line in sys.stdin:
        message = json.loads(line) if line.startswith("{") else {}
        if message.get("reason") == "compiler-artifact" and message["target"]["kind"] != ["custom-build"]:
            folder = Path(message["manifest_path"]).parent
            key = str(folder) if message["package_id"].startswith("path+") else folder.name
            was_fresh[key] = was_fresh.get(key, True) and message["fresh"]


def rocksdb_done(folder: Path, has_begun: bool) -> float:
    """The share of its units that are compiled. The folder is there only meanwhile."""
    units = list(folder.glob("unit*.cc"))
    return sum(unit.with_suffix(".o").exists() for unit in units) / len(units) if units else float(has_begun)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rocksdb", type=Path, help="the folder in which it will be compiled")
    parser.add_argument("--optimised", action="store_true")
    parser.add_argument("selection", nargs="*", help="cargo's options that choose the packages to be built")
    arguments = parser.parse_args()
    began, cores = time.monotonic(), len(os.sched_getaffinity(0))
    factor = OPTIMISED if arguments.optimised else 1
    rocksdb = ROCKSDB / min(cores, CORES_USED) if arguments.rocksdb else 0
    was_fresh: dict[str, bool] = {}
    reader = threading.Thread(target=read_messages, args=[was_fresh], daemon=True)
    reader.start()
    # With nothing to do, it says nothing.
    reader.join(15)
    work = crates(arguments.selection, cores) if reader.is_alive() and arguments.selection else {}
    share = 0.0
    while reader.is_alive():
        if arguments.rocksdb:
            share = 1 if was_fresh else rocksdb_done(arguments.rocksdb, share > 0)
        total = rocksdb + sum(seconds for key, seconds in work.items() if not was_fresh.get(key))
        done = rocksdb * share + sum(seconds for key, seconds in work.items() if was_fresh.get(key) is False)
        elapsed = time.monotonic() - began
        if total > done or elapsed > 60:
            print("setup:", sentence(total * factor, done * factor, elapsed), file=sys.stderr)
        reader.join(60)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
