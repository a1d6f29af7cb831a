#!/usr/bin/env bash
# Runs a test that needs the machine to itself, once the lints that .ci/run has started beside the tests are done.
set -euo pipefail
log=$(dirname "$0")/../target/lint.log
[ ! -e "$log" ] || flock --shared "$log" true
exec "$@"
