#!/usr/bin/env bash
# Builds the manual in docs as a site with search, which also works from a disk. It fails if a link within the site leads nowhere.
# It installs mdBook from conda-forge.
#
#   ops/scripts/book.sh OUT_DIR   a folder that is empty, or isn't there yet; open index.html in it
set -euo pipefail
if [[ $# != 1 || -z $1 || $1 == -* ]]; then
    echo "usage: ops/scripts/book.sh OUT_DIR" >&2
    exit 2
fi
out=$(realpath --canonicalize-missing -- "$1")
# mdBook deletes everything in the folder that it builds into.
if [[ -e $out && (! -d $out || -n $(ls -A "$out")) ]]; then
    echo "ops/scripts/book.sh: $out is not an empty folder" >&2
    exit 1
fi
cd "$(dirname "$0")/../.."
. ops/scripts/tools.sh
ops/scripts/conda.sh mdbook=0.5.2

book=$(mktemp -d)
trap 'rm -rf "$book"' EXIT
cp -r docs/. "$book"

# A browser would download the example configurations instead of showing them, and the search wouldn't know their keys. So they become
# pages, as do the files outside docs that pages link to.
/usr/bin/python3 - "$book" <<'PYTHON'
import os, re, sys
from pathlib import Path

book, docs = Path(sys.argv[1]), Path("docs")
AS_CODE = {".toml": "toml", ".yaml": "yaml", ".yml": "yaml"}
files = sorted(docs.rglob("*.md"))
added = []

def place(file):
    """Returns where a file of the checkout lies in the book."""
    inside = file.relative_to(docs) if file.is_relative_to(docs) else "source" / file
    return book / (f"{inside}.md" if file.suffix in AS_CODE else inside)

def relink(page, target):
    file = Path(os.path.normpath(page.parent / target))
    if file.is_absolute() or file.parts[0] == ".." or not file.is_file():
        sys.exit(f"{page} links to {target}, which is no file of the checkout")
    if file not in files and not place(file).exists():
        files.append(file)
        added.append(file)
    return os.path.relpath(place(file), place(page).parent)

for file in files:  # The list grows meanwhile.
    copy = place(file)
    copy.parent.mkdir(parents=True, exist_ok=True)
    if file.suffix == ".md":
        text = file.read_text()
        copy.write_text(re.sub(r"(?<=\]\()[^():#\s]+(?=[#)])", lambda link: relink(file, link[0]), text))
    elif file.suffix in AS_CODE:
        copy.write_text(f"# {file.name}\n\n````{AS_CODE[file.suffix]}\n{file.read_text()}````\n")
    else:
        copy.write_bytes(file.read_bytes())

with open(book / "SUMMARY.md", "a") as summary:
    summary.write("\n# Files\n\n")
    for file in sorted(file for file in added if place(file).suffix == ".md"):
        title = file.name if file.is_relative_to(docs) else file
        summary.write(f"- [{title}]({place(file).relative_to(book)})\n")
PYTHON

"$HOLDFAST_TOOLS/bin/mdbook" build "$book" --dest-dir "$out" >&2
rm -f "$out"/book.{toml,css}

/usr/bin/python3 - "$out" <<'PYTHON'
import functools, html, re, sys
from pathlib import Path
from urllib.parse import unquote

@functools.cache
def anchors(page):
    return set(re.findall(r' id="([^"]*)"', page.read_text()))

out, broken = Path(sys.argv[1]), []
for page in sorted(set(out.rglob("*.html")) - {out / "404.html"}):
    for link in re.findall(r'<(?:a|img|link|script)\b[^>]* (?:href|src)="([^":]+)"', page.read_text()):
        name, _, anchor = unquote(html.unescape(link)).partition("#")
        file = (page.parent / name).resolve() if name else page
        if not (file.is_relative_to(out) and file.is_file()) or (anchor and anchor not in anchors(file)):
            broken.append(f"{page.relative_to(out)} links to {link}, which is not in the site")
sys.exit("\n".join(broken) or None)
PYTHON
