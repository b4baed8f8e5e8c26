"""The measured values of the rows, and the file that keeps them."""

import dataclasses
import json
import pathlib
import statistics
from typing import Any

from .rows import APUS, BASELINE, COMMANDS, LASTING, ROWS, TWO_LOOPS

# The metrics of one run, by name. Times are in microseconds.
Run = dict[str, float]
# One JSON line of apus-perf.
Line = dict[str, Any]
INTERVAL_SECONDS = 10
# The condition that says how many loops were the default on the machine. Older files lack it.
DEFAULT_LOOPS = "Default loops of Apus"


@dataclasses.dataclass
class Results:
    """`runs` maps a row and a broker to the broker's runs, in the order of the rounds.

    `timeline` has the intervals of the long run, and `timings` the `Row.timing` of each row.
    `lowest_failed` has the lowest rate at which each broker failed in the capacity row.
    `passed` names the rows in which no run failed, which --continue does not repeat.
    All rows have the one `origin`.
    """

    conditions: dict[str, str] = dataclasses.field(default_factory=dict)
    runs: dict[str, dict[str, list[Run]]] = dataclasses.field(default_factory=dict)
    timeline: list[Run] = dataclasses.field(default_factory=list)
    timings: dict[str, str] = dataclasses.field(default_factory=dict)
    origin: dict[str, str] = dataclasses.field(default_factory=dict)
    lowest_failed: dict[str, float] = dataclasses.field(default_factory=dict)
    passed: list[str] = dataclasses.field(default_factory=list)

    @staticmethod
    def read(path: pathlib.Path) -> "Results":
        """Results of an unknown origin are ignored, and so are unknown fields."""
        fields = json.loads(path.read_text()) if path.exists() else {}
        known = {field.name: fields[field.name] for field in dataclasses.fields(Results) if field.name in fields}
        return Results(**known) if "origin" in fields else Results()

    def write(self, path: pathlib.Path) -> None:
        """An interruption leaves the previous file."""
        draft = path.with_suffix(".new")
        draft.write_text(json.dumps(dataclasses.asdict(self), indent=1, ensure_ascii=False) + "\n")
        draft.replace(path)

    def without_baseline(self) -> "Results":
        """The page compares Apus with other brokers, and not with its own earlier versions."""
        return Results(
            {name: value for name, value in self.conditions.items() if name != BASELINE},
            {row: {name: one for name, one in runs.items() if name != BASELINE} for row, runs in self.runs.items()},
            self.timeline, self.timings, self.origin,
            {name: rate for name, rate in self.lowest_failed.items() if name != BASELINE}, self.passed)

    def has(self, row: str) -> bool:
        return bool(self.runs.get(row, {}).get(APUS))

    def values(self, row: str, broker: str, metric: str) -> list[float]:
        return [run[metric] for run in self.runs.get(row, {}).get(broker, []) if metric in run]

    def median(self, row: str, broker: str, metric: str) -> float | None:
        values = self.values(row, broker, metric)
        return statistics.median(values) if values else None

    def take(self, row: str, lines: str, brokers: dict[str, str]) -> None:
        """Replaces a row with the runs that apus-perf wrote. `brokers` maps their names to ours."""
        runs: dict[str, list[Run]] = {broker: [] for broker in brokers.values()}
        has_default_loops = any(one.has_default_loops for one in ROWS if one.name == row)
        for head, seconds, end in finished_runs(lines):
            broker = brokers[head["broker"]["name"]]
            if broker != TWO_LOOPS and (version := head["broker"].get("version")):
                self.conditions[broker] = version
            if has_default_loops and broker == APUS and (loops := head["broker"].get("loops")):
                self.conditions[DEFAULT_LOOPS] = str(loops)
            found = metrics(end)
            if row == COMMANDS:
                # apus-perf cannot know that each command is for exactly one device.
                found["faults"] += abs(end["sent"] - end["received"])
            runs[broker].append(found)
            if row == LASTING:
                self.timeline = timeline([second for second in seconds if "broker_written_bytes" in second])
        self.runs[row] = runs


def finished_runs(lines: str) -> list[tuple[Line, list[Line], Line]]:
    """The `run` line, the `second` lines and the `end` line of each run."""
    runs = []
    head: Line = {}
    seconds: list[Line] = []
    for line in map(json.loads, lines.splitlines()):
        if line["line"] == "run":
            head, seconds = line, []
        elif line["line"] == "second":
            seconds.append(line)
        elif line["line"] == "end":
            runs.append((head, seconds, line))
    return runs


def timeline(seconds: list[Line]) -> list[Run]:
    """Merges the seconds of a run into intervals. An interval has the p99 of its worst second."""
    intervals: list[Run] = []
    sent = received = 0
    for first in range(0, len(seconds), INTERVAL_SECONDS):
        part = seconds[first:first + INTERVAL_SECONDS]
        sent += sum(second["sent"] for second in part)
        received += sum(second["received"] for second in part)
        waits = [second["acknowledgement_us"] for second in part if "acknowledgement_us" in second]
        intervals.append({
            "at": round(part[-1]["at_seconds"]), "sent": sent, "backlog": max(sent - received, 0),
            "p50": round(statistics.median([wait["p50"] for wait in waits] or [0])),
            "p99": round(max([wait["p99"] for wait in waits], default=0)),
            "cores": round(statistics.mean(second["broker_cpu_cores"] for second in part), 3),
            "memory": max(second["broker_memory_bytes"] for second in part) >> 20,
            "written": part[-1]["broker_written_bytes"] >> 20,
        })
    return intervals


def stage_metrics(stages: list[Line]) -> dict[str, float | None]:
    """The metrics of a scenario file. Stages with the same name count together.

    Those of messages and pings are from the stage `steady`, which has one receiving group.
    """
    def total(name: str, count: str) -> float:
        return sum(group["counts"].get(count, 0) for one in stages if one["name"] == name for group in one["groups"])

    def cpu(name: str, count: str) -> float | None:
        seconds = sum(stage.get("broker_cpu_seconds", 0) for stage in stages if stage["name"] == name)
        return 1e6 * seconds / total(name, count) if seconds and total(name, count) else None

    found = {"connect_cpu": cpu("connect", "connects"), "return_cpu": cpu("return", "connects")}
    if connects := total("return", "connects") + total("steady", "connects"):
        found["resumed"] = (total("return", "resumedHandshakes") + total("steady", "resumedHandshakes")) / connects
    for stage in (one for one in stages if one["name"] == "steady"):
        latency: Line = next((group["latency_us"] for group in stage["groups"] if "latency_us" in group), {})
        received = total("steady", "received")
        found |= {"rate": received / stage["seconds"], "p50": latency.get("p50"), "p99": latency.get("p99"),
                  "cpu": cpu("steady", "received" if received else "pingResponses")}
    return found


def metrics(end: Line) -> Run:
    """Extracts the metrics of a run."""
    def percentile(wanted: float) -> float | None:
        points = end.get("latency_us", {}).get("points", [])
        return next((point["value_us"] for point in points if point["percentile"] >= wanted), None)

    found = {
        "rate": end["received_per_second"],
        "cpu": sum(end["cpu_us_per_message"].values()) if "cpu_us_per_message" in end else None,
        "p50": percentile(50),
        "p99": percentile(99),
        "delay": end.get("send_delay_us", {}).get("p50"),
        "bytes": end.get("bytes_per_connection"),
        "refused": end.get("connects_refused"),
        "stored": end.get("storing", {}).get("per_second"),
        "store_cpu": end.get("storing", {}).get("cpu_us_per_message"),
        "faults": sum(end.get(key, 0) for key in ("lost", "duplicates", "order_violations", "misrouted", "corrupt")),
        "generator_bound": int(end.get("generator_bound", False)),
    }
    found |= stage_metrics(end.get("stages", []))
    return {name: float(f"{value:.4g}") for name, value in found.items() if value is not None}
