"""Finds the rate that each broker holds for a minute on half a core.

Short runs of `apus-perf run --capacity` find the highest rate that any broker holds. From there, every broker descends
the same ladder of rates until it holds one for a minute, because only a long run includes checkpoints and compaction.
A broker has half of the first processor, and the generator all of the second. The generator makes as many system calls
as a broker, so with equal shares it would be the limit.
"""

import dataclasses
import os
import pathlib
import shlex
import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .results import Line, Run, finished_runs, metrics
from .rows import SCENARIOS, Row

SCENARIO = SCENARIOS / "capacity.yaml"
THROTTLE = pathlib.Path(__file__).with_name("throttle.py")
BROKER_SHARE = 0.5
SEARCH_SECONDS = 3
# After a failed minute, the rate falls by this factor.
STEP = 0.9
# The lowest rate is a tenth of the highest, so that a broker that holds nothing ends the row too.
RUNGS = 23

# Runs `apus-perf compare` for one broker, with a scenario and its variables. Returns the JSON lines.
Compare = Callable[[str, Sequence[str], Mapping[str, str]], str]


def pinned(program: str, is_broker: bool, path: pathlib.Path) -> pathlib.Path:
    """Writes a script that becomes `program` on its share of the processors that this process may use."""
    first, second = (sorted(os.sched_getaffinity(0)) * 2)[:2]
    placement = [first, sys.executable, "-B", THROTTLE, BROKER_SHARE] if is_broker else [second]
    path.write_text(f'#!/bin/sh\nexec taskset -c {shlex.join(map(str, [*placement, program]))} "$@"\n')
    path.chmod(0o755)
    return path


def run(compare: Compare, broker: str, row: Row, *flags: str) -> tuple[Line, list[Line]]:
    """The `end` line and the seconds of the last run, which are empty if there was none."""
    runs = finished_runs(compare(broker, ["run", str(SCENARIO), *flags], row.variables))
    return (runs[-1][2], runs[-1][1]) if runs else ({}, [])


def has_held(result: Mapping[str, Any]) -> bool:
    return bool(result.get("checks")) and all(check["passed"] for check in result["checks"])


def highest_held(search: Mapping[str, Any]) -> float:
    return float(max((trial["per_second"] for trial in search.get("trials", []) if has_held(trial)), default=0))


def ladder(top: float) -> list[int]:
    return [round(top * STEP**rung) for rung in range(RUNGS)]


def measure(compare: Compare, brokers: Sequence[str], row: Row,
            is_quick: bool) -> tuple[dict[str, list[Run]], dict[str, float]]:
    """Returns each broker's run at the highest rate that it held, and the lowest rate that it failed.

    The brokers take turns at each rate. A broker that held no rate has no run.
    """
    short = dataclasses.replace(row, seconds=min(row.seconds, SEARCH_SECONDS))
    flags = ["--capacity", *["--maximum", str(row.rate)] * is_quick]
    searches = {one: run(compare, one, short, *flags)[0].get("capacity", {}) for one in brokers}
    runs: dict[str, list[Run]] = {one: [] for one in brokers}
    lowest_failed: dict[str, float] = {}
    # A rate is only a lower bound if the generator was the limit at the next higher one.
    is_lower_bound = {one: search.get("limit") == "generator" for one, search in searches.items()}
    top = max(map(highest_held, searches.values()))
    for rate in ladder(top) if top else []:
        for one in [one for one in brokers if not runs[one]]:
            end, seconds = run(compare, one, dataclasses.replace(row, rate=rate))
            if has_held(end) and not (found := metrics(end, seconds))["faults"]:
                runs[one] = [found | {"generator_bound": int(is_lower_bound[one])}]
            elif end:
                lowest_failed[one] = rate
            is_lower_bound[one] = bool(end.get("generator_bound"))
    return runs, lowest_failed
