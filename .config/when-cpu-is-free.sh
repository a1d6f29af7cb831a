#!/usr/bin/env bash
# Runs a test once the machine has CPU time to spare, like `make --load-average`. Cameras and heartbeats run in real time
# and fail on an overloaded machine, and how many tests overload it depends on the machine.
set -euo pipefail
busy_percent_max=65
# A machine that is busy with something else still starts a test every 20 s.
samples_max=40 sample_s=0.5
# Long tests run for minutes, so at that pace they would pile up on a slow machine. They wait for up to three minutes.
[ "${NEXTEST_PROFILE:-}" != long ] || busy_percent_max=70 samples_max=60 sample_s=3

# Work at low priority gives way, so it counts as spare time.
sample() {
    read -r _ user nice system idle iowait irq softirq steal _ < /proc/stat
    busy=$((user + system + irq + softirq + steal))
    total=$((busy + nice + idle + iowait))
}

{
    # One at a time, so that each test sees the load of the one before.
    flock 9
    sample
    for ((n = 0; n < samples_max; n++)); do
        busy_before=$busy total_before=$total
        sleep $sample_s
        sample
        ((100 * (busy - busy_before) > busy_percent_max * (total - total_before))) || break
    done
} 9< "$0"
exec "$@"
