#!/usr/bin/env python3
"""Prints the bill of materials of Holdfast's programs, as CycloneDX.

    ops/scripts/sbom.py VERSION

Syft reads the lock files. They lack the crates' licences and the C and C++ code inside crates, and they also have what
only tests, builds or other systems need. All three are corrected with what cargo knows.
`ops/setup.sh --release` installs Syft.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]
LOCK_FILES = ["Cargo.lock", "ops/web/package-lock.json"]
PROGRAMS = {"dc-hub", "site-agent", "holdfast-gateway", "holdfast-installer", "holdfast-ops"}
TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"]

Json = dict[str, Any]


class Crate(NamedTuple):
    name: str
    version: str


class Bundled(NamedTuple):
    """A library whose sources come with a crate. The crate's version ends in the library's: `0.19.0+11.8.1`."""

    name: str
    vendor: str
    repository: str
    licence: str


BUNDLED = {
    "librocksdb-sys": Bundled("rocksdb", "facebook", "facebook/rocksdb", "Apache-2.0"),
    "zstd-sys": Bundled("zstandard", "facebook", "facebook/zstd", "BSD-3-Clause"),
}


def run(command: list[str], **environment: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, env=os.environ | environment, text=True)


def linked_crates() -> dict[Crate, str]:
    """Returns the crates in the programs, with their licences."""
    # Of the whole workspace, since its members can only add features, and with them dependencies.
    tree = ["cargo", "tree", "--locked", "--workspace", "--edges=normal,no-proc-macro", "--prefix=depth"]
    tree += ["--format=|{p}|{l}|", *(f"--target={target}" for target in TARGETS)]
    licences: dict[Crate, str] = {}
    needs: dict[Crate, set[Crate]] = defaultdict(set)
    path: list[Crate] = []
    for line in filter(None, run(tree).splitlines()):
        depth, package, licence, _ = line.split("|")
        name, version = package.split()[:2]
        crate = Crate(name, version.removeprefix("v"))
        # Older crates write a slash for OR.
        licences[crate] = " OR ".join(part.strip() for part in licence.split("/"))
        del path[int(depth) :]
        if path:
            needs[path[-1]].add(crate)
        path.append(crate)
    linked: set[Crate] = set()
    found = {crate for crate in licences if crate.name in PROGRAMS}
    while found:
        linked |= found
        found = {needed for crate in found for needed in needs[crate]} - linked
    return {crate: licences[crate] for crate in linked}


def scan(version: str) -> Json:
    with tempfile.TemporaryDirectory() as folder:
        for name in LOCK_FILES:
            shutil.copy(ROOT / name, folder)
        syft = ["syft", "scan", f"dir:{folder}", "--quiet", "--output=cyclonedx-json"]
        syft += ["--source-name=holdfast", f"--source-version={version}"]
        bill: Json = json.loads(run(syft, SYFT_CHECK_FOR_APP_UPDATE="false"))
    return bill


def component_of(library: Bundled, crate: Crate) -> Json:
    version = crate.version.partition("+")[2].removeprefix("zstd.")
    if not version:
        cause = f"the version of {crate.name}, {crate.version}, no longer names that of {library.name}"
        sys.exit(f"ops/scripts/sbom.py: {cause}")
    purl = f"pkg:github/{library.repository}@v{version}"
    return {
        "bom-ref": purl,
        "type": "library",
        "name": library.name,
        "version": version,
        "licenses": [{"license": {"id": library.licence}}],
        "cpe": f"cpe:2.3:a:{library.vendor}:{library.name}:{version}:*:*:*:*:*:*:*",
        "purl": purl,
    }


def correct(bill: Json, crates: dict[Crate, str]) -> None:
    needs = {entry["ref"]: entry["dependsOn"] for entry in bill["dependencies"]}
    components = []
    for component in bill["components"]:
        purl, crate = component.get("purl", ""), Crate(component["name"], component.get("version", ""))
        # Notes of Syft on how it has searched.
        component.pop("properties", None)
        if purl.startswith("pkg:npm/"):
            components.append(component)
        elif purl.startswith("pkg:cargo/") and crate in crates:
            components.append(component | {"licenses": [{"expression": crates[crate]}]})
            if crate.name in BUNDLED:
                components.append(component_of(BUNDLED[crate.name], crate))
                needs.setdefault(component["bom-ref"], []).append(components[-1]["bom-ref"])
    kept = {component["bom-ref"] for component in components}
    bill["metadata"]["component"]["type"] = "application"
    bill["components"] = components
    bill["dependencies"] = [
        {"ref": ref, "dependsOn": [one for one in needed if one in kept]}
        for ref, needed in needs.items()
        if ref in kept
    ]


def main() -> None:
    match sys.argv[1:]:
        case [version]:
            bill = scan(version)
            correct(bill, linked_crates())
            print(json.dumps(bill, indent=1))
        case _:
            sys.exit("usage: ops/scripts/sbom.py VERSION")


if __name__ == "__main__":
    main()
