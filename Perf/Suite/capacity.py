"""Finds the rate that each broker holds on half a core, with a p99 latency below 50 ms.

A broker's rate at saturation is the estimate. All brokers have the same ladder of rates. Each enters it somewhat below
its own estimate, and climbs or descends until it has held one rate and failed the next higher one.
A broker has half of the first processor, and the generator all of the second. The generator makes as many system calls
as a broker, so with equal shares it would be the limit.
"""

import os
import pathlib
import shlex
import sys
from collections.abc import Callable, Mapping, Sequence

from .results import Line, Run, finished_runs, metrics

THROTTLE = pathlib.Path(__file__).with_name("throttle.py")
BROKER_SHARE = 0.5
# The ratio of two neighbouring rates.
STEP = 0.9
# The rungs above and below the best estimate. The ladder has an end, so that a broker that holds nothing ends the row.
RUNGS_ABOVE, RUNGS_BELOW = 4, 22
# A broker holds about this share of its rate at saturation. A wrong guess costs only further runs.
ENTRY_SHARE = 0.85

# Runs the scenario against one --broker argument at one rate. Returns the JSON lines.
Compare = Callable[[str, int], str]


def pinned(program: str, is_broker: bool, path: pathlib.Path) -> pathlib.Path:
    """Writes a script that becomes `program` on its share of the processors that this process may use."""
    first, second = (sorted(os.sched_getaffinity(0)) * 2)[:2]
    placement = [first, sys.executable, "-B", THROTTLE, BROKER_SHARE] if is_broker else [second]
    path.write_text(f'#!/bin/sh\nexec taskset -c {shlex.join(map(str, [*placement, program]))} "$@"\n')
    path.chmod(0o755)
    return path


def attempt(compare: Compare, settings: Sequence[str], rate: int) -> tuple[Run | None, Line]:
    """The metrics of the first of `settings` with which a broker holds the rate, and the last `end` line, if any."""
    end: Line = {}
    for setting in settings:
        for _, _, end in finished_runs(compare(setting, rate)):
            found = metrics(end)
            if end.get("checks") and all(check["passed"] for check in end["checks"]) and not found["faults"]:
                return found, end
    return None, end


def search(compare: Compare, settings: Sequence[str], estimate: float, rates: Sequence[int]) -> tuple[list[Run], int]:
    """Returns the run at the highest of `rates` that the broker holds, if any, and the lowest rate that failed or 0."""
    held: list[Run] = []
    lowest_failed, tried = 0, set[int]()
    # A rate is only a lower bound if no higher one failed, or if the generator was the limit at the next higher one.
    is_lower_bound = True
    rung = next((index for index, rate in enumerate(rates) if rate <= estimate * ENTRY_SHARE), len(rates) - 1)
    while 0 <= rung < len(rates) and rung not in tried:
        tried.add(rung)
        found, end = attempt(compare, settings, rates[rung])
        if found:
            held, rung = [found], rung - 1
        else:
            lowest_failed = rates[rung] if end else lowest_failed
            is_lower_bound, rung = bool(end.get("generator_bound")), rung + 1
    return [one | {"generator_bound": int(is_lower_bound)} for one in held], lowest_failed


def measure(compare: Compare, brokers: Mapping[str, Sequence[str]], estimates: Mapping[str, float],
            is_quick: bool) -> tuple[dict[str, list[Run]], dict[str, float]]:
    """Returns each broker's run at the highest rate that it held, and the lowest rate that it failed.

    `brokers` has the plausible --broker arguments of each. A broker that held no rate has no run.
    A quick search tries one low rate.
    """
    best = max(estimates.values(), default=0)
    rungs = [RUNGS_BELOW] if is_quick else range(-RUNGS_ABOVE, RUNGS_BELOW + 1)
    rates = [round(best * STEP**rung) for rung in rungs if best]
    found = {name: search(compare, settings, estimates[name] or best, rates) for name, settings in brokers.items()}
    return {name: runs for name, (runs, _) in found.items()}, {name: rate for name, (_, rate) in found.items() if rate}
