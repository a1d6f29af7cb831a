#!/usr/bin/env bash
# Rewrites docs/screenshots. The browser tests take the pictures, of real daemons with simulated cameras. Needs root.
set -euo pipefail
cd "$(dirname "$0")/.."
ops/setup.sh --tests
. ops/env.sh
HOLDFAST_BLESS=1 exec cargo nextest run --locked --workspace --run-ignored all e2e::browser -- --skip _in_webkit --skip _in_firefox
