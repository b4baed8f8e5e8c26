"""Finds the rate that one core of each broker holds for a minute.

Short runs of `apus-perf run --capacity` find the limit. Runs of a minute then confirm it, because only they include
checkpoints and compaction. A broker has the first processor to itself, and the generator the second.
"""

import json
import os
import pathlib
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .results import Run, metrics

SCENARIO = pathlib.Path(__file__).resolve().parents[1] / "Scenarios/capacity.yaml"
DEVICES = 6000
FIRST_RATE = 16_000
SEARCH_SECONDS = 3
# After a failed minute, the rate falls by this factor. A broker gets this many minutes.
STEP = 0.9
MINUTES_MAX = 4

# Runs `apus-perf compare` for one broker, with a scenario and its variables. Returns the JSON lines.
Compare = Callable[[str, Sequence[str], Mapping[str, str]], str]


def pinned(program: str, processor: int, path: pathlib.Path) -> pathlib.Path:
    """Writes a script that becomes `program` on one of the processors that this process may use."""
    allowed = sorted(os.sched_getaffinity(0))
    path.write_text(f'#!/bin/sh\nexec taskset -c {allowed[processor % len(allowed)]} {shlex.quote(program)} "$@"\n')
    path.chmod(0o755)
    return path


def run(compare: Compare, broker: str, rate: float, seconds: float, *flags: str) -> dict[str, Any]:
    """The `end` line of the last run, which is empty if there was none."""
    variables = {"DEVICES": str(DEVICES), "RATE": str(round(rate)), "HOLD": f"{round(seconds * 1000)}ms"}
    lines = map(json.loads, compare(broker, ["run", str(SCENARIO), *flags], variables).splitlines())
    return next((line for line in lines if "lost" in line), {})


def has_held(result: Mapping[str, Any]) -> bool:
    return bool(result.get("checks")) and all(check["passed"] for check in result["checks"])


def measure(compare: Compare, brokers: Sequence[str], seconds: float) -> dict[str, list[Run]]:
    """The brokers take turns. A broker that held no rate has no run."""
    searches = {one: run(compare, one, FIRST_RATE, SEARCH_SECONDS, "--capacity").get("capacity", {}) for one in brokers}
    rates = {one: max((trial["per_second"] for trial in search.get("trials", []) if has_held(trial)), default=0)
             for one, search in searches.items()}
    runs: dict[str, list[Run]] = {one: [] for one in brokers}
    # A rate is only a lower bound if the generator was the limit at the next higher one.
    is_lower_bound = {one: search.get("limit") == "generator" for one, search in searches.items()}
    for _ in range(MINUTES_MAX):
        for one in [one for one in brokers if rates[one] and not runs[one]]:
            end = run(compare, one, rates[one], seconds)
            if has_held(end) and not (found := metrics(end))["faults"]:
                runs[one] = [found | {"rate": round(rates[one]), "generator_bound": int(is_lower_bound[one])}]
            is_lower_bound[one] = bool(end.get("generator_bound"))
            rates[one] *= STEP
    return runs
