"""Finds the tests that a step has skipped. Any skip that is not listed here fails the step."""

import re

# The lines of Swift Testing, of unittest, and of our scripts. The first two also print test names.
SKIP = re.compile(r"""^\W*(Test|Suite) .* skipped(: ".*"|\.)$|(^|\.\.\. )skipped ['"]|^(\S+ +)?skipped: """)
ESCAPE_SEQUENCE = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")

# The Raft transcripts of other projects are not part of this repository.
RAFT_SCRIPTS = "APUS_RAFT_SCRIPTS is not set"
# The reasons for which each step may skip a test.
ALLOWED = {
    "test/deterministic": [RAFT_SCRIPTS],
    "test/timed": [RAFT_SCRIPTS],
    # The step `test` runs these.
    "sanitize": [RAFT_SCRIPTS, "needs a build without a sanitizer"],
    # The nightly step `repair-test` runs it.
    "end-to-end/verify": ["run make repair-test"],
    # mqload is an optional second load generator, and no distribution has it.
    "cluster-test": ["mqload is neither on the PATH"],
    # It measures the CPU time of other programs and the speed of the disk. Its other checks are never skipped.
    "rehearsal": ["the machine is too busy for a time limit"],
}


def lines(output: str) -> list[str]:
    return ESCAPE_SEQUENCE.sub("", output).splitlines()


def found(output: str) -> list[str]:
    return [line.strip() for line in lines(output) if SKIP.search(line)]


def problem(step: str, output: str) -> str:
    """Empty unless the step has skipped a test that it must run."""
    unexpected = [line for line in found(output) if not any(reason in line for reason in ALLOWED.get(step, []))]
    return f"unexpected skip: {unexpected[0]}" if unexpected else ""
