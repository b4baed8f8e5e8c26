#!/usr/bin/env -S python3 -B
"""Measures the rows of Docs/Internals/PERFORMANCE.md with `apus-perf compare`, and writes its tables and charts.

The output folder gets the runs, the log and the HTML report of each row, and a copy of the page. Its
results accumulate, so --only repeats some rows and keeps the others. The exit status is 1 if a run
failed or found a delivery fault. The targets are printed at the end; a missed one is not a failure.
"""

import argparse
import datetime
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence

from Suite import capacity, charts, rows, tables
from Suite.results import Results

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGE = ROOT / "Docs/Internals/PERFORMANCE.md"
PUBLISHED = ROOT / "Perf/Baselines/results.json"
ROW_SECONDS_MAX = 300


def program(text: str) -> str:
    if not (found := shutil.which(text)):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return os.path.abspath(found)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / ".build/release",
                        help="folder of apus and apus-perf")
    parser.add_argument("--baseline", type=program, help="an earlier apus to compare with")
    parser.add_argument("--baseline-commit", help="its commit, for results.json")
    parser.add_argument("--mosquitto", type=program,
                        default=shutil.which("mosquitto") or shutil.which("/usr/sbin/mosquitto"))
    parser.add_argument("--flashmq", type=program, default=shutil.which("flashmq"))
    parser.add_argument("--rabbitmq", type=program, default=shutil.which("rabbitmq-server"))
    parser.add_argument("--nats", type=program, default=shutil.which("nats-server"))
    parser.add_argument("--only", default="", metavar="REGEX",
                        help="measure the rows whose name or table matches, such as '^[A-D]$' or burst")
    parser.add_argument("--rounds", type=int, help="rounds of every row (default: 3, or 1 for long rows)")
    parser.add_argument("--seconds", type=float, help="measured time of every short run (default: 1 to 10)")
    parser.add_argument("--commit", help="the commit that apus was built from (default: HEAD)")
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / ".build/bench", help="output folder")
    parser.add_argument("--list", action="store_true", help="print the command of each row and exit")
    parser.add_argument("--no-run", action="store_true", help="use the results in the output folder")
    parser.add_argument("--publish", action="store_true", help="also update the manual and README.md")
    options = parser.parse_args()
    try:
        options.rows = [row for row in rows.ROWS if any(re.search(options.only, x) for x in (row.name, row.table))]
    except re.error as error:
        parser.error(f"--only {options.only}: {error}")
    if not options.rows:
        parser.error(f"--only {options.only} matches no row; --list shows the rows")
    for name in () if options.list or options.no_run else ("apus", "apus-perf"):
        if not os.access(options.build / name, os.X_OK):
            parser.error(f"{options.build / name} does not exist; run `make build`, or set --build")
    return options


def brokers(row: rows.Row, options: argparse.Namespace) -> dict[str, str]:
    """The --broker argument of each broker of the row that is installed."""
    apus = f"apus={options.build.absolute() / 'apus'}{row.options}"
    known = {
        rows.APUS: f"apus:{apus}",
        rows.TWO_LOOPS: f"apus-2-loops:{apus},loops=2",
        rows.BASELINE: options.baseline and f"earlier:apus={options.baseline}{row.options}",
        rows.MOSQUITTO: options.mosquitto and f"mosquitto:mosquitto={options.mosquitto}",
        rows.FLASHMQ: options.flashmq and f"flashmq:flashmq={options.flashmq}",
        rows.RABBITMQ: options.rabbitmq and f"rabbitmq:rabbitmq={options.rabbitmq}",
        rows.NATS: options.nats and f"nats:nats={options.nats}{row.options}",
        rows.FORWARDER: "forwarder:forwarder",
    }
    return {name: known[name] for name in (rows.APUS, *row.others) if known[name]}


def command(row: rows.Row, options: argparse.Namespace, *more: str) -> list[str]:
    words = [str(options.build.absolute() / "apus-perf"), "compare", "--rounds", str(options.rounds or row.rounds)]
    for broker in brokers(row, options).values():
        words += ["--broker", broker]
    seconds = row.seconds if row.name == rows.LASTING else options.seconds or row.seconds
    timing = ["--warmup", str(row.warmup), "--duration", str(seconds)]
    group = ["--tls-group", rows.TLS_GROUP] * row.uses_tls
    return [*words, *["--tls"] * row.uses_tls, *more, "--", *row.scenario.split(), *group, *timing]


def execute(words: Sequence[str], log: pathlib.Path, seconds: float, variables: Mapping[str, str]) -> bool:
    """Runs apus-perf, appends its output to `log`, and returns whether it passed."""
    with log.open("a") as output, subprocess.Popen(
            words, stdout=output, stderr=output, env={**os.environ, **variables}) as process:
        try:
            process.wait(seconds)
        except subprocess.TimeoutExpired:
            print(f"{log.stem}: timed out", file=sys.stderr)
        finally:
            # On SIGTERM, apus-perf stops its brokers.
            process.terminate()
    return process.returncode == 0


def measure_rounds(row: rows.Row, options: argparse.Namespace, results: Results, log: pathlib.Path) -> bool:
    runs, report = (log.with_suffix(suffix) for suffix in (".jsonl", ".html"))
    runs.write_text("")
    words = command(row, options, "--keep-going", "--json", str(runs), "--html", str(report))
    seconds = (ROW_SECONDS_MAX * (options.seconds or 1) + row.seconds) * (options.rounds or 1)
    has_passed = execute(words, log, seconds, {})
    names = {broker.split(":")[0]: name for name, broker in brokers(row, options).items()}
    results.take(row.name, runs.read_text(), names)
    return has_passed


def measure_capacity(row: rows.Row, options: argparse.Namespace, results: Results, log: pathlib.Path) -> bool:
    runs, known = log.with_suffix(".jsonl"), brokers(row, options)
    generator = capacity.pinned(str(options.build.absolute() / "apus-perf"), 1, log.with_name("pinned-generator"))

    def compare(name: str, scenario: Sequence[str], variables: Mapping[str, str]) -> str:
        kind, _, program = known[name].partition("=")
        broker = capacity.pinned(program, 0, log.with_name("pinned-broker").absolute())
        runs.write_text("")
        words = [str(generator.absolute()), "compare", "--rounds", "1", "--tls", "--broker", f"{kind}={broker}",
                 "--json", str(runs), "--", *scenario, "--tls-group", rows.TLS_GROUP]
        execute(words, log, ROW_SECONDS_MAX + row.seconds, variables)
        return runs.read_text()

    results.runs[row.name] = capacity.measure(compare, list(known), options.seconds or row.seconds)
    return all(results.runs[row.name].values())


def measure(row: rows.Row, options: argparse.Namespace, results: Results) -> bool:
    """Runs one row and returns whether all went well. The runs that finished are kept in any case."""
    start, log = time.monotonic(), options.out / f"{row.name}.log"
    log.write_text("")
    has_passed = (measure_capacity if row.name == rows.CAPACITY else measure_rounds)(row, options, results, log)
    outcome = "done" if has_passed else f"a run failed or found a fault; see {log}"
    print(f"{row.name}: {time.monotonic() - start:.0f} s, {outcome}", file=sys.stderr)
    return has_passed


def write_page(results: Results, page: pathlib.Path) -> None:
    """Writes the page with the results, and its charts next to it."""
    results = results.without_baseline()
    blocks = tables.render(results)
    for name, (title, svg) in charts.render(results).items():
        blocks[name] = f"![{title}](performance-{name}.svg)\n" if svg else ""
        if svg:
            (page.parent / f"performance-{name}.svg").write_text(svg)
    page.write_text(tables.fill(PAGE.read_text(), blocks))


def publish(results: Results) -> None:
    """Rows that were not measured keep their published results, and are marked if those are older."""
    commit = results.conditions.get("Commit", "unknown")
    if commit == "unknown" or commit.endswith("-dirty"):
        sys.exit(f"not published: the results are of '{commit}'; commit your changes and measure again")
    published = Results.read(PUBLISHED)
    published.update(results.without_baseline())
    published.write(PUBLISHED)
    write_page(published, PAGE)
    for page in (ROOT / "README.md", ROOT / "Docs/Compare/RESULTS.md"):
        page.write_text(tables.fill(page.read_text(), tables.render(published)))


def main() -> int:
    options = parse_arguments()
    if options.list:
        print("\n".join(f"{row.name}: {shlex.join(command(row, options))}" for row in options.rows if row.scenario))
        return 0
    # Unwind, so that a running comparison is stopped and waited for.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    options.out.mkdir(parents=True, exist_ok=True)
    results, status = Results.read(options.out / "results.json"), 0
    for row in [] if options.no_run else options.rows:
        if absent := [name for name in row.others if name not in brokers(row, options)]:
            print(f"{row.name}: skipping {', '.join(absent)}; see --help for the paths", file=sys.stderr)
        results.conditions["Date"] = datetime.date.today().isoformat()
        results.conditions["Commit"] = options.commit or subprocess.getoutput(
            f"git -C {shlex.quote(str(ROOT))} describe --always --dirty 2>/dev/null || echo unknown")
        status |= not measure(row, options, results)
        if options.baseline_commit and rows.BASELINE in brokers(row, options):
            results.conditions[rows.BASELINE] = f"commit {options.baseline_commit}"
        results.write(options.out / "results.json")
    write_page(results, options.out / PAGE.name)
    if options.publish:
        publish(results)
    print(tables.render(results)["targets"] + f"\nAll tables and charts: {options.out / PAGE.name}")
    return status


if __name__ == "__main__":
    sys.exit(main())
