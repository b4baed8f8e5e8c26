#!/usr/bin/env -S python3 -B
"""Measures the rows of RESULTS.md and PERFORMANCE.md with `apus-perf compare`, and writes their tables and charts.

The output folder gets the runs, the log and the HTML report of each row, and a copy of each page.
--only repeats some rows and keeps the others, but refuses to mix machines, commits, programs or
timings. The exit status is 1 if a run failed or found a delivery fault. The targets are printed at
the end; a missed one is not a failure.
"""

import argparse
import dataclasses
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

from Suite import capacity, charts, origin, rows, tables
from Suite.results import Results

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGES = [ROOT / name for name in ("README.md", "Docs/Compare/RESULTS.md", "Docs/Internals/PERFORMANCE.md")]
PUBLISHED = ROOT / "Perf/Baselines/results.json"
SCRIPTS = ROOT / "Tests/System/EndToEnd"
ROW_SECONDS_MAX = 300
SCRIPT_SECONDS_MAX = 900
FULL_TIMING = "full"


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
    parser.add_argument("--out", type=pathlib.Path, help="output folder (default: .build/bench or .build/bench-quick)")
    parser.add_argument("--quick", action="store_true",
                        help="try every row briefly and with less load; the figures mean nothing")
    parser.add_argument("--list", action="store_true", help="print the command of each row and exit")
    parser.add_argument("--no-run", action="store_true", help="use the results in the output folder")
    parser.add_argument("--publish", action="store_true", help="replace all results in the manual and README.md")
    options = parser.parse_args()
    options.out = options.out or ROOT / (".build/bench-quick" if options.quick else ".build/bench")
    try:
        options.rows = [timed(row, options) for row in rows.ROWS
                        if any(re.search(options.only, x) for x in (row.name, row.table))]
    except re.error as error:
        parser.error(f"--only {options.only}: {error}")
    if not options.rows:
        parser.error(f"--only {options.only} matches no row; --list shows the rows")
    for name in () if options.list or options.no_run else ("apus", "apus-perf"):
        if not os.access(options.build / name, os.X_OK):
            parser.error(f"{options.build / name} does not exist; run `make build`, or set --build")
    return options


def timed(row: rows.Row, options: argparse.Namespace) -> rows.Row:
    row = row.quick() if options.quick else row
    seconds = row.seconds if row.name == rows.LASTING else options.seconds or row.seconds
    return dataclasses.replace(row, rounds=options.rounds or row.rounds, seconds=seconds)


def current_origin(options: argparse.Namespace) -> dict[str, str]:
    programs = {name: options.build / name for name in ("apus", "apus-perf")}
    programs |= {name: getattr(options, name) for name in ("baseline", "mosquitto", "flashmq", "rabbitmq", "nats")}
    timing = ["--quick"] * options.quick
    timing += [f"--{name} {value}" for name in ("rounds", "seconds") if (value := getattr(options, name))]
    return {
        "Commit": options.commit or origin.commit(ROOT, options.build), "Timing": " ".join(timing) or FULL_TIMING,
        **origin.machine(), **{name: origin.digest(path) for name, path in programs.items() if path}}


def refuse_to_mix(results: Results, options: argparse.Namespace) -> None:
    if found := origin.differences(results.origin, current_origin(options)):
        sys.exit(f"cannot add to the results in {options.out}: {'; '.join(found)}. "
                 "Measure all rows again, or choose another --out.")


def brokers(row: rows.Row, options: argparse.Namespace) -> dict[str, str]:
    """The --broker argument of each broker of the row that is installed."""
    loops = ",loops=auto" if row.has_default_loops else ",loops=1"
    apus = f"apus={options.build.absolute() / 'apus'}{loops}{row.options}"
    known = {
        rows.APUS: f"apus:{apus}",
        rows.TWO_LOOPS: f"apus-2-loops:{apus},loops=2",
        rows.BASELINE: options.baseline and f"earlier:apus={options.baseline}{loops}{row.options}",
        rows.MOSQUITTO: options.mosquitto and f"mosquitto:mosquitto={options.mosquitto}",
        rows.FLASHMQ: options.flashmq and f"flashmq:flashmq={options.flashmq}{loops}",
        rows.RABBITMQ: options.rabbitmq and f"rabbitmq:rabbitmq={options.rabbitmq}",
        rows.NATS: options.nats and f"nats:nats={options.nats}{row.options}",
        rows.FORWARDER: "forwarder:forwarder",
    }
    return {name: known[name] for name in (rows.APUS, *row.others) if known[name]}


def comparison(row: rows.Row, options: argparse.Namespace, specifications: Sequence[str]) -> list[str]:
    """The start of the command that compares these brokers. Pinned programs get a script in the output folder."""
    def placed(name: str, path: str, is_broker: bool) -> str:
        script = options.out.absolute() / f"pinned-{name}"
        return str(capacity.pinned(path, is_broker, script)) if row.is_pinned else path

    generator = placed("generator", str(options.build.absolute() / "apus-perf"), is_broker=False)
    words = [generator, "compare", *["--tls"] * row.uses_tls]
    for specification in specifications:
        kind, equals, rest = specification.partition("=")
        path, comma, settings = rest.partition(",")
        words += ["--broker", kind + equals + placed(kind.split(":")[0], path, is_broker=True) + comma + settings]
    return words


def command(row: rows.Row, options: argparse.Namespace, *more: str) -> list[str]:
    if row.script:
        return ["env", f"APUS_BINARY={options.build.absolute() / 'apus'}", sys.executable, "-B",
                str(SCRIPTS / row.script), str(row.messages)]
    words = [*comparison(row, options, list(brokers(row, options).values())), "--rounds", str(row.rounds), *more,
             "--", *shlex.split(row.scenario), *["--tls-group", rows.TLS_GROUP] * row.uses_tls]
    if row.devices:
        return ["env", *(f"{name}={value}" for name, value in row.variables.items()), *words]
    return [*words, "--warmup", str(row.warmup), "--duration", str(row.seconds)]


def execute(words: Sequence[str], log: pathlib.Path, seconds: float, variables: Mapping[str, str],
            stop: signal.Signals = signal.SIGTERM) -> bool:
    """Runs a program, appends its output to `log`, and returns whether it passed."""
    with log.open("a") as output, subprocess.Popen(
            words, stdout=output, stderr=output, env={**os.environ, **variables}) as process:
        try:
            process.wait(seconds)
        except subprocess.TimeoutExpired:
            print(f"{log.stem}: timed out", file=sys.stderr)
        finally:
            # On this signal, the program stops its brokers.
            process.send_signal(stop)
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
    runs = log.with_suffix(".jsonl")
    # Without a setting, apus-perf would choose mosquitto's anew before each run, with two more runs.
    settings = {name: [f"{broker},nodelay=true", f"{broker},nodelay=false"] if name == rows.MOSQUITTO else [broker]
                for name, broker in brokers(row, options).items()}

    def compare(broker: str, scenario: Sequence[str], variables: Mapping[str, str]) -> str:
        runs.write_text("")
        words = [*comparison(row, options, [broker]), "--rounds", "1",
                 "--json", str(runs), "--", *scenario, "--tls-group", rows.TLS_GROUP]
        execute(words, log, ROW_SECONDS_MAX + row.seconds, variables)
        return runs.read_text()

    results.runs[row.name], results.lowest_failed = capacity.measure(compare, settings, row, options.quick)
    return all(results.runs[row.name].values())


def measure_script(row: rows.Row, options: argparse.Namespace, results: Results, log: pathlib.Path) -> bool:
    has_passed = execute(command(row, options), log, SCRIPT_SECONDS_MAX, {}, signal.SIGINT)
    results.outputs[row.name] = log.read_text().splitlines() if has_passed else []
    return has_passed


def measure(row: rows.Row, options: argparse.Namespace, results: Results) -> bool:
    """Runs one row and returns whether all went well. The runs that finished are kept in any case."""
    start, log = time.monotonic(), options.out / f"{row.name}.log"
    log.write_text("")
    method = measure_script if row.script else measure_capacity if row.name == rows.CAPACITY else measure_rounds
    has_passed = method(row, options, results, log)
    outcome = "done" if has_passed else f"a run failed or found a fault; see {log}"
    print(f"{row.name}: {time.monotonic() - start:.0f} s, {outcome}", file=sys.stderr)
    return has_passed


def write_pages(results: Results, folder: pathlib.Path | None = None) -> None:
    """Writes each page with the results, and its charts next to it: in place, or as a copy in `folder`."""
    results = results.without_baseline()
    blocks, drawn = tables.render(results), charts.render(results)
    blocks |= {name: f"![{title}](performance-{name}.svg)\n" if svg else "" for name, (title, svg) in drawn.items()}
    for page in PAGES:
        text, target = tables.fill(page.read_text(), blocks), folder or page.parent
        (target / page.name).write_text(text)
        for name, (_, svg) in drawn.items():
            if svg and blocks[name] in text:
                (target / f"performance-{name}.svg").write_text(svg)


def check_publishable(source: Mapping[str, str], measured: Sequence[str]) -> None:
    commit = source.get("Commit", origin.UNKNOWN)
    if missing := [row.name for row in rows.ROWS if row.name not in measured]:
        sys.exit(f"not published: Apus has no results for {', '.join(missing)}; add them with --only")
    if source["Timing"] != FULL_TIMING:
        sys.exit(f"not published: measure without {source['Timing']}")
    if commit == origin.UNKNOWN or commit.endswith("-dirty"):
        sys.exit(f"not published: the commit is '{commit}'; commit your changes, or give --commit for another --build")


def publish(results: Results) -> None:
    """Nothing remains of the results that were published before."""
    check_publishable(results.origin, [row.name for row in rows.ROWS if results.has(row.name)])
    results.without_baseline().write(PUBLISHED)
    write_pages(results)


def measure_all(options: argparse.Namespace, results: Results) -> bool:
    start, has_passed = time.monotonic(), True
    results.origin = results.origin or current_origin(options)
    refuse_to_mix(results, options)
    if options.publish:
        check_publishable(results.origin, [*results.runs, *results.outputs, *(row.name for row in options.rows)])
    results.conditions["Date"] = datetime.date.today().isoformat()
    results.conditions |= {name: results.origin[name] for name in origin.SHOWN}
    absent = {name for row in options.rows for name in row.others if name not in brokers(row, options)}
    if absent:
        print(f"skipping {', '.join(sorted(absent))}; see --help for the paths", file=sys.stderr)
    # Work in the checkout may go on. A new build shows in the digests of the programs.
    options.commit = results.origin["Commit"]
    for row in options.rows:
        has_passed &= measure(row, options, results)
        refuse_to_mix(results, options)
        if options.baseline_commit and rows.BASELINE in brokers(row, options):
            results.conditions[rows.BASELINE] = f"commit {options.baseline_commit}"
        results.write(options.out / "results.json")
    print(f"measured in {(time.monotonic() - start) / 60:.1f} minutes", file=sys.stderr)
    return has_passed


def main() -> int:
    options = parse_arguments()
    options.out.mkdir(parents=True, exist_ok=True)
    if options.list:
        listed = [row for row in options.rows if row.name != rows.CAPACITY]
        print("\n".join(f"{row.name}: {shlex.join(command(row, options))}" for row in listed))
        return 0
    # Unwind, so that a running comparison is stopped and waited for.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    results = Results.read(options.out / "results.json") if options.only or options.no_run else Results()
    status = 0 if options.no_run or measure_all(options, results) else 1
    write_pages(results, options.out)
    if options.publish:
        publish(results)
    print(tables.render(results)["targets"] + f"\nAll results: RESULTS.md and PERFORMANCE.md in {options.out}")
    return status


if __name__ == "__main__":
    sys.exit(main())
