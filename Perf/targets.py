#!/usr/bin/env -S python3 -B
"""Measures the rows of RESULTS.md and PERFORMANCE.md with `apus-perf compare`, and writes their tables and charts.

The output folder gets the runs, the log and the HTML report of each row, and a copy of each page.
--only repeats some rows and keeps the others, and --continue measures those that have not passed.
Both refuse to mix machines, commits, programs or timings. The exit status is 1 if a run failed or
found a delivery fault. The targets are printed at the end; a missed one is not a failure.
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
from collections.abc import Iterable, Mapping, Sequence

from Suite import capacity, charts, origin, rows, tables
from Suite.results import Results

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGES = [ROOT / name for name in ("README.md", "Docs/Compare/RESULTS.md", "Docs/Internals/PERFORMANCE.md")]
PUBLISHED = ROOT / "Perf/Baselines/results.json"
ROUND_SECONDS_MAX = 300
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
                        help="measure the rows whose name or table matches, such as '^[A-D]$' or device")
    parser.add_argument("--continue", dest="continues", action="store_true",
                        help="keep the rows in the output folder that have passed, and measure the others")
    parser.add_argument("--rounds", type=int, help="rounds of every row (default: 1 to 5)")
    parser.add_argument("--seconds", type=float, help="measured time of every short run (default: 1 to 20)")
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
    # Without a setting, apus-perf chooses the better one in two more runs.
    nodelay = "" if row.is_saturated else ",nodelay=true"
    known = {
        rows.APUS: f"apus:{apus}",
        rows.TWO_LOOPS: f"apus-2-loops:{apus},loops=2",
        rows.BASELINE: options.baseline and f"earlier:apus={options.baseline}{loops}{row.options}",
        rows.MOSQUITTO: options.mosquitto and f"mosquitto:mosquitto={options.mosquitto}{nodelay}",
        rows.FLASHMQ: options.flashmq and f"flashmq:flashmq={options.flashmq}{loops}",
        rows.RABBITMQ: options.rabbitmq and f"rabbitmq:rabbitmq={options.rabbitmq}",
        rows.NATS: options.nats and f"nats:nats={options.nats}{row.options}",
        rows.FORWARDER: "forwarder:forwarder",
    }
    return {name: known[name] for name in (rows.APUS, *row.others) if known[name]}


def comparison(row: rows.Row, options: argparse.Namespace, specifications: Iterable[str]) -> list[str]:
    """The start of the command that compares these brokers. Pinned programs get a script in the output folder."""
    def placed(name: str, path: str, is_broker: bool) -> str:
        script = options.out.absolute() / f"pinned-{name}"
        return str(capacity.pinned(path, is_broker, script)) if row.is_pinned else path

    generator = placed("generator", str(options.build.absolute() / "apus-perf"), is_broker=False)
    words = [generator, "compare", *["--tls"] * row.uses_tls]
    words += ["--client-authorities", str(options.out.absolute() / "ca.pem")] * row.uses_certificate
    for specification in specifications:
        kind, equals, rest = specification.partition("=")
        path, comma, settings = rest.partition(",")
        words += ["--broker", kind + equals + placed(kind.split(":")[0], path, is_broker=True) + comma + settings]
    return words


def command(row: rows.Row, options: argparse.Namespace, specifications: Iterable[str], *more: str) -> list[str]:
    """Each broker is discarded after its run, so its sessions need not be deleted."""
    words = [*comparison(row, options, specifications), "--rounds", str(row.rounds), *more,
             "--", *shlex.split(row.scenario), "--keep-sessions", *["--tls-group", rows.TLS_GROUP] * row.uses_tls]
    if row.uses_certificate:
        folder = options.out.absolute()
        words += ["--certfile", str(folder / "device.pem"), "--keyfile", str(folder / "device.key")]
    if row.devices:
        return ["env", *(f"{name}={value}" for name, value in row.variables.items()), *words]
    return [*words, "--warmup", str(row.warmup), "--duration", str(row.seconds)]


def make_certificates(folder: pathlib.Path) -> None:
    """Creates a CA, and a client certificate that all devices share. Both have ECDSA P-256 keys."""
    signed = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
    for name, more in ("ca", []), ("device", signed):
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
             f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
            cwd=folder, check=True, capture_output=True)


def execute(row: rows.Row, options: argparse.Namespace, specifications: Iterable[str], *more: str) -> tuple[bool, str]:
    """Compares the brokers, and appends the output to the row's log. Returns whether all passed, and the JSON lines."""
    log, runs = (options.out / f"{row.name}.{suffix}" for suffix in ("log", "jsonl"))
    runs.write_text("")
    words = command(row, options, specifications, "--json", str(runs), *more)
    with log.open("a") as output, subprocess.Popen(words, stdout=output, stderr=output) as process:
        try:
            process.wait((ROUND_SECONDS_MAX + row.seconds * (1 + len(row.others))) * row.rounds)
        except subprocess.TimeoutExpired:
            print(f"{row.name}: timed out", file=sys.stderr)
        finally:
            # On this signal, apus-perf stops its brokers.
            process.terminate()
    return process.returncode == 0, runs.read_text()


def measure_rounds(row: rows.Row, options: argparse.Namespace, results: Results) -> bool:
    known = brokers(row, options)
    report = options.out / f"{row.name}.html"
    has_passed, lines = execute(row, options, known.values(), "--keep-going", "--html", str(report))
    results.take(row.name, lines, {broker.split(":")[0]: name for name, broker in known.items()})
    return has_passed


def measure_capacity(row: rows.Row, options: argparse.Namespace, results: Results) -> bool:
    def compare(broker: str, rate: int) -> str:
        return execute(dataclasses.replace(row, rate=rate, rounds=1), options, [broker])[1]

    settings = {name: [broker, broker.removesuffix("true") + "false"] if name == rows.MOSQUITTO else [broker]
                for name, broker in brokers(row, options).items()}
    estimates = {name: results.median(rows.SATURATED_CORE, name, "rate") or 0 for name in settings}
    results.runs[row.name], results.lowest_failed = capacity.measure(compare, settings, estimates, options.quick)
    return all(results.runs[row.name].values())


def measure(row: rows.Row, options: argparse.Namespace, results: Results) -> bool:
    """Runs one row and returns whether all went well. The runs that finished are kept in any case."""
    start, log = time.monotonic(), options.out / f"{row.name}.log"
    log.write_text("")
    has_passed = (measure_capacity if row.name == rows.CAPACITY else measure_rounds)(row, options, results)
    results.timings[row.name] = row.timing
    results.passed = [name for name in results.passed if name != row.name] + [row.name] * has_passed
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
        check_publishable(results.origin, [*results.runs, *(row.name for row in options.rows)])
    results.conditions["Date"] = datetime.date.today().isoformat()
    results.conditions |= {name: results.origin[name] for name in origin.SHOWN}
    absent = {name for row in options.rows for name in row.others if name not in brokers(row, options)}
    if absent:
        print(f"skipping {', '.join(sorted(absent))}; see --help for the paths", file=sys.stderr)
    # Work in the checkout may go on. A new build shows in the digests of the programs.
    options.commit = results.origin["Commit"]
    make_certificates(options.out)
    for row in options.rows:
        if options.continues and row.name in results.passed:
            continue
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
        for row in listed:
            print(f"{row.name}: {shlex.join(command(row, options, brokers(row, options).values()))}")
        return 0
    # Unwind, so that a running comparison is stopped and waited for.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    keeps_results = options.only or options.continues or options.no_run
    results = Results.read(options.out / "results.json") if keeps_results else Results()
    status = 0 if options.no_run or measure_all(options, results) else 1
    write_pages(results, options.out)
    if options.publish:
        publish(results)
    print(tables.render(results)["targets"] + f"\nAll results: RESULTS.md and PERFORMANCE.md in {options.out}")
    return status


if __name__ == "__main__":
    sys.exit(main())
