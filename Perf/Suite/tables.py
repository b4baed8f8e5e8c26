"""Formats the results as the Markdown tables of README.md, RESULTS.md and PERFORMANCE.md."""

import re
import statistics
from collections.abc import Iterable

from .results import DEFAULT_LOOPS, Results
from .rows import APUS, CAPACITY, COMMANDS, DEVICE, LASTING, PEERS, ROWS, SATURATED_CORE, Row, Target

TITLES = {
    "rate": "Deliveries/s", "cpu": "CPU", "p50": "p50", "p99": "p99", "delay": "Send delay", "bytes": "Bytes",
    "refused": "Refused", "stored": "Stored/s", "store_cpu": "CPU to store", "faults": "Faults",
}
TIMES = {"cpu", "p50", "p99", "delay", "store_cpu", "connect_cpu", "return_cpu"}
COLUMNS = {
    CAPACITY: ["rate", "cpu", "p50", "p99", "faults"],
    "real": ["cpu", "p50", "p99", "faults"],
    "fleet": ["cpu", "p50", "p99", "delay", "faults"],
    "saturated": ["cpu", "rate", "faults"],
    "memory": ["bytes", "cpu"],
    "tls": ["p50", "p99", "refused", "faults"],
    "stored": ["rate", "cpu", "p50", "p99", "faults"],
    "offline": ["stored", "store_cpu", "cpu", "faults"],
    "bifromq": ["rate", "cpu", "p50", "p99", "faults"],
}
# The tables whose runs last for a set time.
TIMED = {CAPACITY, "real", "fleet", "saturated", "stored", "memory"}
# README.md shows at most six rows, with Apus's default settings. They include rows that Apus loses.
HEADLINE = [
    (SATURATED_CORE, "rate",
     "**Capacity of half a core:** messages per second from 6,000 TLS devices that await each PUBACK"),
    ("stored-1n", "rate", "**Saturation:** messages per second from 20 publishers without TLS"),
    ("real-1n-3000", "cpu", "**CPU** per message from 3,000 TLS devices to a quick backend"),
    (COMMANDS, "cpu", "**CPU** per command to one of those devices"),
    ("slow-backend", "p50", "**Latency,** median, to a backend that takes 20 ms per message"),
    ("idle-tls", "bytes", "**Memory:** bytes for an idle TLS connection with a clean session"),
]
# The life of a device: the beginning of the names of its rows, their metric, and the event.
EVENTS = [
    ("returns", "connect_cpu", "A new device connects"),
    ("returns", "return_cpu", "It returns"),
    ("sensors", "cpu", "A battery sensor sends a reading"),
    ("keep-alives", "cpu", "A keep-alive"),
]
# With fewer resumed handshakes than this share, a figure is not that of a resumption.
RESUMED_MIN = 0.9
FULL_HANDSHAKE_NOTE = "\n‡ The broker did not resume the TLS sessions, so this includes a full handshake.\n"
MISSING = "–"
LOWER_BOUND_NOTE = "\n† The load generator was the limit, so that broker may carry more.\n"


def number(value: float) -> str:
    """Three significant digits."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if abs(rounded) >= 100 else f"{rounded:g}"


def quantity(metric: str, value: float | None) -> str:
    if value is None:
        return MISSING
    if metric not in TIMES:
        return number(value)
    return f"{number(value / 1000)} ms" if value >= 1000 and metric in ("p50", "p99") else f"{number(value)} µs"


def spread(values: list[float]) -> str:
    return f" [{number(min(values))} to {number(max(values))}]" if len(values) > 1 else ""


def markdown(titles: list[str], lines: Iterable[list[str]]) -> str:
    body = ["| " + " | ".join(cells) + " |\n" for cells in lines]
    if not body:
        return "Not measured.\n"
    return "| " + " | ".join(titles) + " |\n" + "|---" * len(titles) + "|\n" + "".join(body)


def missing_capacity(results: Results, broker: str) -> str:
    """What is known of a broker that held none of the rates that it was tried at."""
    rate = results.lowest_failed.get(broker)
    return f"below {number(rate)}" if rate else "no result"


def cell(results: Results, row: Row, broker: str, metric: str) -> str:
    if row.name == CAPACITY and not results.runs[CAPACITY][broker]:
        return missing_capacity(results, broker) if metric == "rate" else MISSING
    values = results.values(row.name, broker, metric)
    if not values:
        return MISSING if results.runs[row.name][broker] else "failed"
    if metric == "faults":
        return number(sum(values))
    text = quantity(metric, statistics.median(values))
    if metric == "rate" and results.median(row.name, broker, "generator_bound"):
        return text + " †"
    return text + (spread(values) if metric.endswith("cpu") else "")


def conditions(results: Results) -> str:
    return markdown(["Item", "Value"], ([name, value] for name, value in results.conditions.items()))


def headline(results: Results) -> str:
    """The table of README.md, and its origin. A broker that was not measured has no column."""
    def figure(row: str, broker: str, metric: str) -> str:
        is_lower_bound = metric == "rate" and bool(results.median(row, broker, "generator_bound"))
        return quantity(metric, results.median(row, broker, metric)) + " †" * is_lower_bound

    def heading(broker: str) -> str:
        version = re.search(r"\d+(\.\d+)+", results.conditions.get(broker, ""))
        return f"{broker} {version[0]}" if version and broker != APUS else broker

    shown = [(row, metric, title) for row, metric, title in HEADLINE if results.has(row)]
    brokers = [one for one in (APUS, *PEERS) if any(results.runs[row].get(one) for row, _, _ in shown)]
    text = markdown(
        ["QoS 1, 256 B, persistent sessions", *map(heading, brokers)],
        ([title, *(figure(row, one, metric) for one in brokers)] for row, metric, title in shown))
    if "†" in text:
        text += LOWER_BOUND_NOTE
    if shown and (loops := results.conditions.get(DEFAULT_LOOPS)):
        text += (f"\nApus has its default number of event loops ({loops}), and FlashMQ as many threads. "
                 "On half a core, each has one.\n")
    if shown:
        rounds = min(len(runs) for row, _, _ in shown for one in brokers if (runs := results.runs[row].get(one)))
        text += f"\nMeasured with commit {results.conditions['Commit']} on {results.conditions['Processor']}."
        text += f" Each figure is the median of {rounds} alternating rounds." * (rounds > 1) + "\n"
    return text


def details(results: Results, table: str) -> str:
    """One line for each row and broker. The column of the brokers is omitted if no row has peers."""
    rows = [row for row in ROWS if row.table == table and row.name in results.runs]
    has_peers = any(len(results.runs[row.name]) > 1 for row in rows)
    is_timed = table in TIMED and any(row.name in results.timings for row in rows)
    titles = ["CPU of a connect" if (table, one) == ("memory", "cpu") else TITLES[one] for one in COLUMNS[table]]
    return markdown(
        ["Workload", *["Runs"] * is_timed, *["Broker"] * has_peers, *titles],
        ([row.title * (index == 0), *[results.timings.get(row.name, "") * (index == 0)] * is_timed,
          *[broker] * has_peers, *(cell(results, row, broker, metric) for metric in COLUMNS[table])]
         for row in rows for index, broker in enumerate(results.runs[row.name])))


def device(results: Results) -> str:
    """The CPU time of each event, with a column for each broker."""
    def figure(row: Row, broker: str, metric: str) -> str:
        if broker not in results.runs[row.name]:
            return MISSING
        resumed = results.median(row.name, broker, "resumed")
        is_full = row.uses_tls and metric != "connect_cpu" and resumed is not None and resumed < RESUMED_MIN
        faults = sum(results.values(row.name, broker, "faults"))
        return cell(results, row, broker, metric) + " ‡" * is_full + f", {number(faults)} faults" * bool(faults)

    shown = [(row, metric, event) for name, metric, event in EVENTS for row in ROWS
             if row.table == DEVICE and row.name.startswith(name) and row.name in results.runs]
    brokers = [one for one in (APUS, *PEERS) if any(one in results.runs[row.name] for row, _, _ in shown)]
    text = markdown(["Event", *brokers], (
        [f"{event} {row.title}", *(figure(row, one, metric) for one in brokers)] for row, metric, event in shown))
    return text + FULL_HANDSHAKE_NOTE * ("‡" in text)


def lasting(results: Results) -> str:
    """The totals of the long run."""
    titles = ["Messages", "Largest backlog", "CPU", "PUBACK p50", "PUBACK p99, worst second", "Peak memory",
              "Written per message", "Faults"]
    if not (line := results.timeline):
        return markdown(titles, [])
    peak = {name: max(interval[name] for interval in line) for name in line[0]}
    return markdown(titles, [[
        number(peak["sent"]), number(peak["backlog"]), quantity("cpu", results.median(LASTING, APUS, "cpu")),
        quantity("p50", statistics.median(interval["p50"] for interval in line)), quantity("p99", peak["p99"]),
        f"{number(peak['memory'])} MiB", f"{number(peak['written'] * 2**20 / max(peak['sent'], 1))} B",
        quantity("faults", results.median(LASTING, APUS, "faults"))]])


def judge(results: Results, row: Row, target: Target) -> list[str]:
    """The cells of one target. A ratio is the median of the ratios of single rounds."""
    metric = target.metric
    values = results.values(row.name, APUS, metric)
    cells = [row.title, TITLES[metric], quantity(metric, results.median(row.name, APUS, metric))]
    if target.peers:
        medians = {peer: results.median(row.name, peer, metric) or 0 for peer in target.peers}
        best = min(medians, key=lambda peer: medians[peer])
        if not medians[best]:
            return [*cells, f"{best}: not measured", MISSING, f"≤ {target.limit:g}", "unknown"]
        others = results.values(row.name, best, metric)
        values = [own / other for own, other in zip(values, others, strict=False) if other]
        ratio = number(statistics.median(values)) + spread(values) if values else MISSING
        cells += [f"{best}: {quantity(metric, medians[best])}", ratio, f"≤ {target.limit:g}"]
    else:
        cells += ["", "", f"≤ {quantity(metric, target.limit)}"]
    if not values or any(results.values(row.name, APUS, "faults")):
        return [*cells, "**failed**"]
    return [*cells, "met" if statistics.median(values) <= target.limit else "**missed**"]


def render(results: Results) -> dict[str, str]:
    """All tables, by the name of their marker in the pages."""
    tables = {
        "targets": markdown(
            ["Workload", "Measure", "Apus", "Compared with", "Ratio", "Target", "Result"],
            (judge(results, row, target) for row in ROWS if row.name in results.runs for target in row.targets)),
        LASTING: lasting(results),
        DEVICE: device(results),
        "conditions": conditions(results),
        "headline": headline(results),
    }
    return tables | {table: details(results, table) for table in COLUMNS}


def fill(page: str, blocks: dict[str, str]) -> str:
    """Replaces the text between each `<!-- results: NAME -->` and the next `<!-- end -->`."""
    return re.sub(
        r"<!-- results: ([\w-]+) -->\n.*?<!-- end -->",
        lambda found: f"<!-- results: {found[1]} -->\n\n{blocks[found[1]]}\n<!-- end -->", page, flags=re.DOTALL)
