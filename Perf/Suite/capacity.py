"""Finds the rate that each broker holds for a minute on half a core.

Short runs of `apus-perf run --capacity` estimate each broker's capacity, and choose among its settings. Only a long run
includes checkpoints and compaction, so each broker must then hold a rate for a minute. All have the same ladder of
rates, which starts at the highest estimate. A broker enters it at its own estimate, and climbs or descends from there.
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
# The ratio of two neighbouring rates.
STEP = 0.9
# The lowest rate is a tenth of the highest, so that a broker that holds nothing ends the row too.
RUNGS = 23

# Runs `apus-perf compare` for one --broker argument, with a scenario and its variables. Returns the JSON lines.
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


def estimate(compare: Compare, settings: Sequence[str], row: Row, is_quick: bool) -> tuple[str, Line]:
    """Returns the --broker argument with which a broker holds the most in short runs, and the result of that search."""
    short = dataclasses.replace(row, seconds=min(row.seconds, SEARCH_SECONDS))
    flags = ["--capacity", *["--maximum", str(row.rate)] * is_quick]
    searches = [(one, run(compare, one, short, *flags)[0].get("capacity", {})) for one in settings]
    return max(searches, key=lambda one: highest_held(one[1]))


def confirm(compare: Compare, broker: str, search: Line, row: Row, rates: Sequence[int]) -> tuple[list[Run], int]:
    """Returns the run at the highest of `rates` that the broker holds, if any, and the lowest rate that failed or 0."""
    held: list[Run] = []
    lowest_failed, tried = 0, set[int]()
    # A rate is only a lower bound if the generator was the limit at the next higher one.
    is_lower_bound = search.get("limit") == "generator"
    rung = next((index for index, rate in enumerate(rates) if rate <= round(highest_held(search))), 0)
    while 0 <= rung < len(rates) and rung not in tried:
        tried.add(rung)
        end, seconds = run(compare, broker, dataclasses.replace(row, rate=rates[rung]))
        if has_held(end) and not (found := metrics(end, seconds))["faults"]:
            held, rung = [found], rung - 1
        else:
            lowest_failed = rates[rung] if end else lowest_failed
            is_lower_bound, rung = bool(end.get("generator_bound")), rung + 1
    return [one | {"generator_bound": int(is_lower_bound)} for one in held], lowest_failed


def measure(compare: Compare, brokers: Mapping[str, Sequence[str]], row: Row,
            is_quick: bool) -> tuple[dict[str, list[Run]], dict[str, float]]:
    """Returns each broker's run at the highest rate that it held, and the lowest rate that it failed.

    `brokers` has the plausible --broker arguments of each. A broker that held no rate has no run.
    """
    estimates = {name: estimate(compare, settings, row, is_quick) for name, settings in brokers.items()}
    top = max(highest_held(search) for _, search in estimates.values())
    rates = ladder(top) if top else []
    found = {name: confirm(compare, broker, search, row, rates) for name, (broker, search) in estimates.items()}
    return {name: runs for name, (runs, _) in found.items()}, {name: rate for name, (_, rate) in found.items() if rate}
