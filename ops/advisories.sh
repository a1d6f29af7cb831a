#!/usr/bin/env bash
# Fails if a crate or a library of the web interface has a known vulnerability. The answer comes from databases on the network
# and changes without a commit, so this is not part of ops/check.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
ops/setup.sh --checks
. ops/env.sh
failed=0
cargo deny --locked check advisories || failed=1
npm audit --prefix ops/web --omit dev || failed=1
exit $failed
