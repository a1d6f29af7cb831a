#!/usr/bin/python3
"""Chooses part K/N of the long tests, for ops/test.sh. Each test is in exactly one part.

It reads `cargo nextest list --message-format json`, and prints two lines: what the part needs, and its filter.
"""

import json
import re
import sys

# Estimates of how long a test occupies two cores; the first match counts. Those that run alone weigh most.
# target/nextest/long/junit.xml has the real times after a run.
MINUTES = {
    r"(an_update_from_|a_planted_).*_in_every_scenario$|_with_random_seeds$": 7.0,
    r"_loses_nothing_in_every_scenario$": 18.0,
    r"_in_every_scenario$|ten_minutes| e2e::guide::walk::": 12.0,
    r"::random_devices_cost_": 5.0,
    r"^holdfast-sim|a_thousand_tamperings|a_day_of_200_cameras|a_shop_on_a_thin_line|a_chain_of_shops": 5.0,
    r" e2e::long::(fleet|update|arm64|containers|real_footage)::|^holdfast-bench": 3.0,
    r" e2e::(camera_setup::churn|limits|datacenter|many_dead)::": 2.0,
    r" e2e::long::|^holdfast-fuzz|_over_three_years$|_paused_and_cut_off$": 1.0,
    r"": 0.5,
}
# What takes long to build or fetch. Tests with the same need share a part, so that only one machine waits for it.
NEEDS = {
    "last_release": r"_the_last_release_",
    "release": r" release::|e2e::long::(arm64|containers)::",
    "optimised": r"e2e::long::(fleet::|update::.*_under_load_)",
    "analytics": r"e2e::long::real_footage::",
}


def minutes(tests: list[str]) -> float:
    return sum(next(time for pattern, time in MINUTES.items() if re.search(pattern, test)) for test in tests)


def needs(test: str) -> list[str]:
    """The first one decides with which tests it shares a part.

    >>> needs("a e2e::long::update::of_the_last_release_under_load_x"), needs("a x")
    (['last_release', 'optimised'], [])
    """
    return [name for name, pattern in NEEDS.items() if re.search(pattern, test)]


def split(tests: list[str], count: int) -> list[list[str]]:
    """A test is its binary and its name. The longest go first, each to the part that has least so far.

    >>> split(["a x", "a y", "b for_ten_minutes", "a z"], 2)
    [['b for_ten_minutes'], ['a x', 'a y', 'a z']]
    >>> split(["a x", "a of_the_last_release_x", "b of_the_last_release_x"], 3)
    [['a of_the_last_release_x', 'b of_the_last_release_x'], ['a x'], []]
    """
    bundles: dict[str, list[str]] = {}
    for test in sorted(tests):
        bundles.setdefault([*needs(test), test][0], []).append(test)
    parts: list[list[str]] = [[] for _ in range(count)]
    for bundle in sorted(bundles.values(), key=minutes, reverse=True):
        min(parts, key=minutes).extend(bundle)
    return parts


def main() -> None:
    number, count = map(int, sys.argv[1].split("/"))
    tests = [
        f"{binary} {name}"
        for binary, suite in json.load(sys.stdin)["rust-suites"].items()
        for name, test in suite["testcases"].items()
        if test["ignored"]
    ]
    part = split(tests, count)[number - 1]
    if not part:
        sys.exit(f"part {number}/{count} has no test: ask for fewer parts")
    print(f"{len(part)} of {len(tests)} long tests, estimated at {minutes(part):.0f} minutes", file=sys.stderr)
    print(*sorted({need for test in part for need in needs(test)}))
    print(" | ".join("binary_id(={}) & test(={})".format(*test.split()) for test in part))


if __name__ == "__main__":
    main()
