"""Runs the end-to-end tests and the manual's examples of a released commit, unchanged, against another binary.

Exits with 1 after any failure that Tests/System/Compatibility/accepted-failures.toml does not list for that release.
The output of each file and page is in .build-released/logs.
"""

import argparse
import collections
import fnmatch
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import released_driver
from released_driver import Outcome
from runner import Lane, Result, Runner, Step
from steps import NARROWING_VARIABLES, ROOT, SERIAL, SYSTEM

ACCEPTED_FAILURES = ROOT / "Tests/System/Compatibility/accepted-failures.toml"
LOGS = ROOT / ".build-released/logs"
# The tenant setting that finalizing an upgrade from a release turns on. The tests start new clusters, which lack it.
UPGRADE_SETTINGS = {"0.6.0": "CompatibleWithRelease6"}
STEP_MINUTES = 20


@dataclass(frozen=True)
class Accepted:
    """An entry of accepted-failures.toml, which describes the fields."""

    test: str
    message: str
    unless: str = ""
    corrected: str = ""
    internal: str = ""

    def __post_init__(self) -> None:
        if not self.message or bool(self.corrected) == bool(self.internal):
            raise ValueError(f"the accepted failure {self.test} needs `message`, and either `corrected` or `internal`")

    def covers(self, test: str, message: str) -> bool:
        return test == self.test and self.message in message and not (self.unless and self.unless in message)

    @property
    def reason(self) -> str:
        return f"Corrected result: {self.corrected}" if self.corrected else f"Internal detail: {self.internal}"


def accepted_failures() -> dict[str, list[Accepted]]:
    releases = tomllib.loads(ACCEPTED_FAILURES.read_text())
    return {version: [Accepted(**entry) for entry in entries] for version, entries in releases.items()}


def first_in_changelog(tree: Path, pattern: str) -> str:
    if match := re.search(pattern, (tree / "CHANGELOG.md").read_text(), re.MULTILINE):
        return match[1]
    raise ValueError(f"{tree}/CHANGELOG.md names no release")


def extract(commit: str, tree: Path) -> None:
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True)
    if archive.returncode:
        raise ValueError(f"the git history lacks the commit {commit}; in a shallow clone, run `git fetch --unshallow`")
    tree.mkdir()
    subprocess.run(["tar", "-x", "-C", tree], input=archive.stdout, check=True)


def with_setting(binary: Path, setting: str, folder: Path) -> Path:
    """Returns a program whose nodes have the setting by default. The tests pass no APUS_ variable on to a node."""
    probe = [str(binary), "serve", "--print-config", "--set", f"tenantDefaults.{setting}=true"]
    if subprocess.run(probe, capture_output=True, env={}).returncode:
        print(f"The binary does not know {setting}, so the nodes run without it.")
        return binary
    print(f"The nodes run with tenantDefaults.{setting}=true.")
    folder.mkdir()
    for name in ("apus-perf", "apus-bench"):
        (folder / name).symlink_to(binary.with_name(name))
    wrapper = folder / "apus"
    wrapper.write_text(
        "#!/bin/bash\n"
        f"[[ $1 != serve || $* == *--print-config* ]] || export APUS_TENANT_DEFAULTS__{setting}=true\n"
        f'exec {shlex.quote(str(binary))} "$@"\n')
    wrapper.chmod(0o755)
    return wrapper


def contents(tree: Path) -> tuple[list[str], list[str]]:
    """The files and pages that the release's CI runs, and the pages that it leaves to its long checks."""
    runner = released_driver.example_runner(tree)
    pages = [str(page.relative_to(tree)) for page in runner.manual.user_pages()]
    slow = [page for page in pages if Path(page).name in runner.SLOW_PAGES | getattr(runner, "RELEASE_PAGES", set())]
    files = sorted(file.name for file in (tree / released_driver.END_TO_END).glob("test_*.py"))
    return files + [page for page in pages if page not in slow], slow


def matching(names: Sequence[str], patterns: Sequence[str]) -> list[str]:
    found = []
    for pattern in patterns:
        matches = [name for name in names if fnmatch.filter([name, Path(name).name], pattern)]
        if not matches:
            raise ValueError(f"no end-to-end file or page of the release matches '{pattern}'")
        found += matches
    return list(dict.fromkeys(found))


def share(text: str) -> slice:
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return slice(number - 1, None, count)


def read_outcome(result: Result, file: Path) -> Outcome:
    """A crash or a timeout is a failure of the whole file or page."""
    outcome = Outcome(**json.loads(file.read_text())) if file.exists() else Outcome()
    if not file.exists() or result.problem != ("exit status 1" if outcome.failures else ""):
        outcome.failures.append((result.step.name, result.problem))
    return outcome


def run(tree: Path, names: Sequence[str], slow: Sequence[str], jobs: int, logs: Path) -> dict[str, Outcome]:
    files = {name: tree.with_name(f"outcome-{index}.json") for index, name in enumerate(names)}
    quick = [name for name in names if name not in slow]
    steps = []
    for name, file in files.items():
        command = shlex.join([sys.executable, "-B", released_driver.__file__, str(tree), name, str(file)])
        # The slow pages include benchmarks, and run alone.
        lane, after = (SERIAL, quick) if name in slow else (Lane("released", jobs), [])
        steps.append(Step(name, command, lane, STEP_MINUTES, after=after))
    return {one.step.name: read_outcome(one, files[one.step.name]) for one in Runner(steps, logs).run()}


def judge(outcomes: Mapping[str, Outcome], accepted: Sequence[Accepted]) -> tuple[bool, list[str]]:
    """Returns whether the run has passed, and its report."""
    used: set[Accepted] = set()
    unlisted: dict[str, list[str]] = collections.defaultdict(list)
    for name, outcome in outcomes.items():
        for test, message in outcome.failures:
            if entries := [one for one in accepted if one.covers(test, message)]:
                used.update(entries)
            else:
                unlisted[name].append(test)
    skips = [f"skipped: {test}: {reason}" for outcome in outcomes.values() for test, reason in outcome.skips]
    failures = sorted({test for tests in unlisted.values() for test in tests})
    prefixes = tuple(name.removesuffix("py") for name in outcomes)
    text = [f"accepted: {one.test}\n  {one.reason}" for one in accepted if one in used]
    text += [f"listed, but did not occur: {one.test}" for one in accepted
             if one not in used and one.test.startswith(prefixes)]
    text += skips + [f"FAILED: {test}" for test in failures]
    if unlisted:
        text.append(f"To repeat them, add FILTER='{' '.join(unlisted)}'")
    text.append(f"Tests and examples run: {sum(one.count for one in outcomes.values())}. Not run: {len(skips)}. "
                f"Accepted failures: {len(used)}. Other failures: {len(failures)}.")
    return not unlisted, text


def check(arguments: argparse.Namespace, folder: Path) -> bool:
    commit = arguments.commit or first_in_changelog(ROOT, r"^Commit: `(\w+)`")
    tree = folder / "tree"
    extract(commit, tree)
    version = first_in_changelog(tree, r"^## (\d+\.\d+\.\d+)")
    accepted = accepted_failures().get(version, [])
    quick, slow = contents(tree)
    names = matching(quick + slow, arguments.filter.split()) or quick + (slow if arguments.slow else [])
    binary = arguments.binary.resolve()
    print(f"Testing {binary} with the tests of {version} ({commit}).")
    if version in UPGRADE_SETTINGS:
        binary = with_setting(binary, UPGRADE_SETTINGS[version], folder / "programs")
    for name in NARROWING_VARIABLES:
        os.environ.pop(name, None)
    os.environ.update(APUS_BINARY=str(binary), VERIFY_RUNNING_NODE="1", PYTHONUNBUFFERED="1")
    has_passed, report = judge(run(tree, names[arguments.share], slow, arguments.jobs, LOGS / version), accepted)
    print(f"\nThe logs are in {LOGS / version}.")
    if not arguments.slow and not arguments.filter:
        print(f"These pages run only with SLOW=1: {' '.join(Path(page).name for page in slow)}")
    print(*report, sep="\n")
    return has_passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program; apus-perf and apus-bench are looked for beside it")
    parser.add_argument("--commit", help="the release; by default the first commit that CHANGELOG.md names")
    parser.add_argument("--filter", default="", help="only these files and pages, such as 'test_sink*.py SINKS.md'")
    parser.add_argument("--slow", action="store_true", help="also run the slow pages")
    parser.add_argument("--share", type=share, default="1/1", metavar="K/N", help="only the Kth of N equal parts")
    parser.add_argument("--jobs", type=int, default=SYSTEM.width, help="how many files and pages run at a time")
    arguments = parser.parse_args()
    if not arguments.binary.is_file() or not os.access(arguments.binary, os.X_OK):
        parser.error(f"{arguments.binary} is not an executable file; build it with `make build`")
    if arguments.jobs < 1:
        parser.error("--jobs needs a positive number")
    with tempfile.TemporaryDirectory(prefix="apus-released-") as folder:
        try:
            return 0 if check(arguments, Path(folder).resolve()) else 1
        except ValueError as error:
            parser.error(str(error))


if __name__ == "__main__":
    sys.exit(main())
