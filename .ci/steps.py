"""Runs the steps of continuous integration, and reports their times, skips and failures.

    .ci/run                         everything
    .ci/run --list                  the names and commands of the steps
    .ci/run lint soak               these steps, and the builds that they need
    .ci/run end-to-end/jwt          one end-to-end file; `end-to-end` names them all
    .ci/run --only soak             this step alone, with the programs of the last run
    .ci/nightly --resume            the steps that have not passed yet, with the same seeds
    .ci/nightly --seed N fuzz-all   a step with the seeds of an earlier night
    .ci/nightly --night all         the checks of a whole week, without the limit of two hours
    .ci/nightly --results           the latest result of each step, with its commit

`.ci/nightly` runs the simulators with new seeds, and a seventh of the mutants and of the other long checks.
`.ci/release` runs the slowest checks. Both begin with the steps that failed last time.
Each step's output is printed when the step ends. While it runs, the output is in .build-ci/logs.

`.ci/run` copies the working tree to ~/.cache/apus-ci/checkout, and keeps its builds there. APUS_CI_CACHE=FOLDER
replaces ~/.cache/apus-ci, and APUS_CI_CACHE=off builds in place, as `.ci/nightly` and `.ci/release` always do.
"""

import argparse
import contextlib
import datetime
import math
import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path

import cache
import long_checks
import skips
import swift_suites
from progress import Progress, Record, current_commit
from runner import Lane, Result, Runner, Step, clock

ROOT = Path(__file__).resolve().parents[1]
LOGS = ROOT / ".build-ci/logs"
# SwiftPM locks .build and may relink the programs in it, so the system tests use copies.
PROGRAMS = ".build-ci/programs"
RECOVERING = ".ci/recovering.sh"
# These variables would make a step check less than its name says.
NARROWING_VARIABLES = [
    "APUS_CORE", "APUS_TESTS", "APUS_BINARY", "POLLERS", "APUS_PORTS", "APUS_CONFORMANCE_HOSTS", "BINARY",
    "CHECKER", "PREBUILT", "FILTER", "ARGS", "MAKEFLAGS", "TESTS", "SEED", "SEEDS", "NODES", "EACH",
    "MINUTES", "PARTS", "PATCHED", "CHECKS", "SKIP",
]

# The release build, which is the longest chain of steps. It yields to the system tests, which have timeouts.
BUILD = Lane("build", width=1, niceness=10)
# Work that only computes. It gets half the share of the build; with less, it could starve until its time limit.
BACKGROUND = Lane("background", width=2, niceness=13)
# Work that no other step waits for. It uses the core that is idle while the largest test module compiles.
SPARE = Lane("spare", width=1, niceness=19)
# Tests of real processes, which mostly wait.
SYSTEM = Lane("system", width=3)
SERIAL = Lane("serial", width=1)

FAILURE = re.compile(
    r"recorded an issue|error:|^(FAIL|ERROR|FAILED|[\w.]*(Error|Expired|Closed))\b|BROKEN|SURVIVED|^TIMEOUT ")
SWIFT_SUMMARY = re.compile(r"Test run with \d+ tests?\b.*")
EXCERPT_LINES = 20


def install(*package_groups: str) -> str:
    return "; ".join(f"Packaging/install-deps.sh --{group}" for group in package_groups)


def setup(*package_groups: str, needs: Sequence[str] = ()) -> Step:
    """Installs the tools of all tests in one step, because apt and pip cannot run twice at a time."""
    command = f"{install(*package_groups)}; make .build-lint/installed .build-python/installed"
    return Step("setup", command, SERIAL, 20, needs)


def ci_steps() -> list[Step]:
    def system(name: str, arguments: str = "") -> Step:
        command = f"make {name.partition('/')[0]} PREBUILT={PROGRAMS} {arguments}".rstrip()
        return Step(name, command, SYSTEM, 15, needs=["setup", "build-apus"])

    copy = f"install -D --target-directory {PROGRAMS} .build/release/apus .build/release/check-history"
    # These tests also need apus-perf and apus-bench.
    late = ["command_line_contract", "fleet", "scenario_stages", "scenarios", "shards"]
    files = sorted(file for file in (ROOT / "Tests/System/EndToEnd").glob("test_*.py")
                   if file.stem.removeprefix("test_") not in late)
    # The longest come first, so that the last ones end together.
    files.sort(key=lambda file: file.stem not in ("test_budgets", "test_machines", "test_roles", "test_transfer"))
    system_tests = [
        system("cluster-slice"),
        system("compatibility"),
        system("examples"),
        # The other tests of the console take several minutes, and run in a night.
        system("console-test/every_page", "FILTER=test_every_page.py"),
        system("differential", "ARGS='--rounds 40'"),
        system("soak", "ARGS='2 5'"),
        *(system(f"end-to-end/{file.stem.removeprefix('test_')}", f"FILTER={file.name}") for file in files),
    ]
    # The inner quotes are for the shell that make starts.
    deterministic = f"\"'{swift_suites.deterministic_pattern(ROOT)}'\""
    steps = [
        # These groups can replace system headers, after which SwiftPM would compile everything again.
        Step("libraries", install("tls-clients", "bench"), SERIAL, 20),
        setup("tests", "mosquitto", "connectors", "haproxy", "shells", "examples", "cluster", "console",
              needs=["libraries"]),
        Step("build-apus", f"{RECOVERING} .build make build-apus build-checker; {copy}", BUILD, 45, ["libraries"]),
        Step("lint", "make lint; python3 -B -m unittest discover --start-directory .ci", BACKGROUND, 45, ["setup"]),
        Step("debug-seeds", f"{RECOVERING} .build-debug make build-debug-simulator; make debug-seeds", SPARE, 60,
             needs=["libraries"], after=["build-apus"]),
        Step("build-tests", f"{RECOVERING} .build make build-tests", BUILD, 45, needs=["setup"], after=["build-apus"]),
        *system_tests,
        *(Step(f"end-to-end/{name}", f"make end-to-end PREBUILT=.build/release FILTER=test_{name}.py", SYSTEM, 15,
               needs=["build-tests"]) for name in late),
        # It must not build, because other steps are running the programs in .build.
        Step("test/deterministic", f"make run-tests FILTER={deterministic}", BACKGROUND, 45, needs=["build-tests"]),
        Step("warnings", "python3 -B .ci/check_warnings.py", BACKGROUND, 20, needs=["build-tests"]),
        Step("bench-check/instructions", "make bench-instructions PREBUILT=.build/release", BACKGROUND, 30,
             needs=["build-tests"]),
        Step("docs-check", "make docs-check PREBUILT=.build/release", SYSTEM, 5, needs=["build-tests"]),
        Step("stage", "make stage PREBUILT=.build/release", BUILD, 15, needs=["build-tests"]),
    ]
    # These run alone. The timed Swift suites start many nodes at once, which would make the system tests time out.
    # Beside other work, the rehearsal does not judge its latency, and the nodes wake up more often.
    others = [one.name for one in steps]
    return [
        *steps,
        Step("perf-test", "make perf-test", SERIAL, 15, ["build-tests"], others),
        Step("test/timed", f"make test SKIP={deterministic}", SERIAL, 30, ["build-tests"], others),
        Step("rehearsal", "make rehearsal PREBUILT=.build/release ARGS=--short", SERIAL, 15, ["build-tests"], others),
        Step("bench-check/wakeups", f"make bench-wakeups PREBUILT={PROGRAMS}", SERIAL, 10, ["build-apus"], others),
    ]


def first_seed(day: datetime.date) -> int:
    """Each day has 10,000 seeds of its own."""
    return int(f"{day:%y%m%d}") * 10_000


def long_steps(checks: Sequence[long_checks.Check], seed: int, failures: dict[str, int]) -> list[Step]:
    """One step at a time: several of them measure time or memory, and most need SwiftPM."""
    steps = [setup("cluster", "mosquitto"), Step("build", "make build", SERIAL, 60, needs=["setup"])]
    for check in checks:
        arguments = check.arguments.format(seed=failures.get(check.name, seed))
        steps.append(Step(check.name, f"make {arguments}", SERIAL, check.limit, needs=["build"]))
    return steps


def suite_steps(suite: str, night: str, seed: int, failures: dict[str, int]) -> list[Step]:
    if suite == "run":
        return ci_steps()
    checks = long_checks.NIGHTLY if suite == "nightly" else long_checks.RELEASE
    return long_steps(long_checks.plan(checks, night, failures), seed, failures)


def select(steps: Sequence[Step], names: Sequence[str], with_needs: bool) -> list[Step]:
    wanted: set[str] = set()
    for name in names:
        matches = {step.name for step in steps if name in (step.name, step.name.partition("/")[0])}
        if not matches:
            raise ValueError(f"there is no step '{name}'; --list shows the steps")
        wanted |= matches
    # A step needs only steps that precede it in the list.
    for step in reversed(steps):
        if with_needs and step.name in wanted:
            wanted.update(step.needs)
    return [step for step in steps if step.name in wanted or not names]


def lines(result: Result) -> list[str]:
    return skips.lines(result.output)


def swift_summaries(results: Sequence[Result]) -> list[str]:
    """Swift Testing's own summary of each part of `test`. That of a failed part comes last."""
    parts = [one for one in results if one.step.name.partition("/")[0] == "test"]
    parts.sort(key=lambda one: bool(one.problem))
    return [line for one in parts for line in list(filter(SWIFT_SUMMARY.search, lines(one)))[-1:]]


def report(results: Sequence[Result], seconds: float) -> list[str]:
    """The last lines of a run. The very last are Swift Testing's summaries, if there are any."""
    text = ["", f"{'Step':<38}{'Start':>7}{'Time':>7}{'CPU':>7}  Result"]
    for one in results:
        times = ["", "", ""] if one.start is None else map(clock, [one.start, one.seconds, one.cpu_seconds])
        text.append(f"{one.step.name:<38}{''.join(f'{time:>7}' for time in times)}  {one.problem or 'passed'}")
    text.append(f"{'Total':<45}{clock(seconds):>7}{clock(sum(one.cpu_seconds for one in results)):>7}")
    skipped = [f"  {one.step.name}: {line}" for one in results for line in skips.found(one.output)]
    text += ["", f"Skipped: {len(skipped)}", *skipped, ""]
    failed = [one for one in results if one.problem and one.start is not None]
    for one in failed:
        excerpt = [line for line in lines(one) if FAILURE.search(line)][:EXCERPT_LINES] or lines(one)[-EXCERPT_LINES:]
        text += [f"{one.step.name} failed ({one.problem}); see {LOGS.relative_to(ROOT)}/{one.step.name}.log"]
        text += [*(f"  {line}" for line in excerpt), ""]
    summary = swift_summaries(results)
    if any(one.problem for one in results):
        verdict = f"FAILED: {', '.join(one.step.name for one in failed) or 'interrupted'}."
        if not_run := sum(one.start is None for one in results):
            verdict += f" Steps not run: {not_run}."
        text.append(verdict + (" The lines below count only the Swift tests." if summary else ""))
    else:
        text.append(f"All steps passed: {len(results)}.")
    return text + summary


def saved_result(name: str, progress: Progress) -> str:
    if record := progress.latest.get(name):
        return f"{name:<38}{record.commit:<16} {clock(record.seconds):>7}  {record.problem or 'passed'}"
    return f"{name:<38}no result"


def remaining(steps: Sequence[Step], progress: Progress) -> list[Step]:
    """The steps that have not passed. The builds that they need run again, because the sources may have changed."""
    names = [step.name for step in steps if step.name not in progress.passed]
    left = select(steps, names, with_needs=True) if names else []
    if earlier := [saved_result(step.name, progress) for step in steps if step not in left]:
        print("Passed earlier:", *earlier, sep="\n")
    return left


def run(steps: Sequence[Step], seeds: dict[str, int], progress: Progress, minutes: float, tree: Path) -> int:
    """Runs the steps in `tree`. The logs and the results stay in the caller's checkout."""
    os.chdir(tree)
    # A node warns about any APUS_ variable that is not an option.
    for name in [*NARROWING_VARIABLES, cache.VARIABLE]:
        os.environ.pop(name, None)
    os.environ.update(CI="true", CI_IN_CACHE=str(tree != ROOT).lower(), PWD=str(tree), PYTHONUNBUFFERED="1")
    first_commit = current_commit(tree)

    def record(result: Result) -> None:
        # If the checkout changed during the run, the step may have seen either state.
        commit = current_commit(tree)
        commits = commit if commit == first_commit else f"{first_commit}..{commit}"
        progress.record(result.step.name, Record(commits, seeds[result.step.name], result.seconds, result.problem))

    runner = Runner(steps, LOGS, record)
    results = runner.run(minutes)
    print("\n".join(report(results, runner.elapsed)))
    return 1 if any(one.problem for one in results) else 0


def argument_parser(suite: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        f".ci/{suite}", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("steps", nargs="*", metavar="STEP")
    parser.add_argument("--only", action="store_true", help="do not run the steps that the named ones need")
    parser.add_argument("--list", action="store_true", help="print the steps instead of running them")
    parser.add_argument("--results", action="store_true", help="print the saved results; fails unless all passed")
    parser.add_argument("--resume", action="store_true", help="leave out the steps that passed in the last run")
    parser.add_argument("--seed", type=int, help="the first seed of the long checks; by default it follows the date")
    parser.add_argument("--night", choices=[*map(str, long_checks.NIGHTS), "all"],
                        help="which nightly checks to run; by default today's, and 1 is Monday")
    return parser


def main(suite: str, words: Sequence[str]) -> int:
    parser = argument_parser(suite)
    arguments = parser.parse_args(words)
    if arguments.seed is not None and not 0 < arguments.seed < 1 << 62:
        parser.error("--seed needs a number from 1 to 2^62")
    if arguments.resume and (arguments.seed or arguments.night):
        parser.error("--resume continues the last run, and cannot be combined with --seed or --night")
    today = datetime.date.today()
    seed = arguments.seed or first_seed(today)
    night = arguments.night or str(today.isoweekday())
    progress = Progress(LOGS.parent / f"{suite}.json", seed, night)
    if not progress.load() and arguments.resume:
        print("There is no earlier run, so every step runs.")
    if arguments.resume:
        seed = progress.seed
        night = progress.night
    if arguments.steps or arguments.results:
        night = "all"
    elif not arguments.resume:
        # A run of single steps adds to the saved run, and a whole run replaces it.
        progress.begin(seed, night)
    # A failed step keeps its seed, unless the caller names both.
    failures = {} if arguments.steps and arguments.seed else progress.failures()
    try:
        steps = select(suite_steps(suite, night, seed, failures), arguments.steps, not arguments.only)
    except ValueError as error:
        parser.error(str(error))
    if arguments.results:
        print("\n".join(saved_result(step.name, progress) for step in steps))
        passed = progress.latest.keys() - progress.failures().keys()
        return 0 if all(step.name in passed for step in steps) else 1
    if arguments.resume:
        steps = remaining(steps, progress)
    if arguments.list:
        print("\n".join(f"{step.name:<38}{step.command}" for step in steps))
        return 0
    if suite != "run":
        print(f"First seed: {seed}")
    minutes = long_checks.NIGHT_MINUTES_MAX if suite == "nightly" and night != "all" else math.inf
    with cache.working_tree(ROOT) if suite == "run" else contextlib.nullcontext(ROOT) as tree:
        return run(steps, {step.name: failures.get(step.name, seed) for step in steps}, progress, minutes, tree)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
