"""The measured values of the rows, and the file that keeps them."""

import dataclasses
import json
import pathlib
import statistics
from typing import Any

from .rows import BASELINE, LASTING, TWO_LOOPS

# The metrics of one run, by name. Times are in microseconds.
Run = dict[str, float]
INTERVAL_SECONDS = 10


@dataclasses.dataclass
class Results:
    """`runs` maps a row and a broker to the broker's runs, in the order of the rounds.

    `timeline` has the intervals of the long run. `earlier` maps each row that was not measured at the commit of
    `conditions` to its own commit.
    """

    conditions: dict[str, str] = dataclasses.field(default_factory=dict)
    runs: dict[str, dict[str, list[Run]]] = dataclasses.field(default_factory=dict)
    timeline: list[Run] = dataclasses.field(default_factory=list)
    earlier: dict[str, str] = dataclasses.field(default_factory=dict)

    @staticmethod
    def read(path: pathlib.Path) -> "Results":
        return Results(**json.loads(path.read_text())) if path.exists() else Results()

    def write(self, path: pathlib.Path) -> None:
        path.write_text(json.dumps(dataclasses.asdict(self), indent=1, ensure_ascii=False) + "\n")

    def without_baseline(self) -> "Results":
        """The page compares Apus with other brokers, and not with its own earlier versions."""
        return Results(
            {name: value for name, value in self.conditions.items() if name != BASELINE},
            {row: {name: one for name, one in runs.items() if name != BASELINE} for row, runs in self.runs.items()},
            self.timeline, self.earlier)

    def update(self, newer: "Results") -> None:
        """Replaces the rows that `newer` has, and remembers the commit of the others."""
        commits = {row: self.earlier.get(row, self.conditions.get("Commit", "unknown")) for row in self.runs}
        self.earlier = {row: commit for row, commit in commits.items()
                        if row not in newer.runs and commit != newer.conditions["Commit"]}
        self.conditions |= newer.conditions
        self.runs |= newer.runs
        self.timeline = newer.timeline or self.timeline

    def values(self, row: str, broker: str, metric: str) -> list[float]:
        return [run[metric] for run in self.runs.get(row, {}).get(broker, []) if metric in run]

    def median(self, row: str, broker: str, metric: str) -> float | None:
        values = self.values(row, broker, metric)
        return statistics.median(values) if values else None

    def take(self, row: str, lines: str, brokers: dict[str, str]) -> None:
        """Replaces a row with the runs that apus-perf wrote. `brokers` maps their names to ours."""
        runs: dict[str, list[Run]] = {broker: [] for broker in brokers.values()}
        broker = ""
        for line in map(json.loads, lines.splitlines()):
            if "machine" in line:
                broker = brokers[line["broker"]["name"]]
                self._describe(broker, line)
            elif "lost" in line:
                runs[broker].append(metrics(line))
        self.runs[row] = runs
        if row == LASTING:
            seconds = [line for line in map(json.loads, lines.splitlines()) if "broker_written_bytes" in line]
            self.timeline = timeline(seconds)

    def _describe(self, broker: str, head: dict[str, Any]) -> None:
        machine = head["machine"]
        self.conditions["Processor"] = f"{machine['cpu_model']}, {machine['cpu_count']} cores"
        self.conditions["Kernel"] = ".".join(machine["kernel"].split("-")[0].split(".")[:2])
        if broker != TWO_LOOPS and (version := head["broker"].get("version")):
            self.conditions[broker] = version


def timeline(seconds: list[dict[str, Any]]) -> list[Run]:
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


def metrics(end: dict[str, Any]) -> Run:
    """Extracts the metrics from the `end` line of a run."""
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
        "connects": end.get("connects_per_second"),
        "refused": end.get("connects_refused"),
        "stored": end.get("storing", {}).get("per_second"),
        "store_cpu": end.get("storing", {}).get("cpu_us_per_message"),
        "faults": sum(end.get(key, 0) for key in ("lost", "duplicates", "order_violations", "misrouted", "corrupt")),
        "generator_bound": int(end.get("generator_bound", False)),
    }
    return {name: float(f"{value:.4g}") for name, value in found.items() if value is not None}
