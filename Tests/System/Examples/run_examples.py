#!/usr/bin/env python3
"""Runs the shell examples of the manual as a reader would paste them, and checks the output that the pages show.

Each page gets a network namespace, a temporary directory and one bash process, which runs the page's `sh` blocks in
order. Every command must succeed. A `text` block that follows an `sh` block in the same section is its whole output,
standard error included. In that block, `...` stands for any text within a line, and a line of only `...` stands for
any number of lines.

A comment on the line before an `sh` block changes how the block is run:

    <!-- example: fails -->             at least one command must fail
    <!-- example: own terminal -->      runs in a second shell and keeps running; the page must show its output
    <!-- not an example: REASON -->     is not run

The temporary directory has the repository's Makefile and a stand-in for `swift`, so `make run` starts the given binary
and nothing is built or installed. Exits with 1 if an example fails. Without the privilege to create a network
namespace, it checks only the markup, prints "skipped" and exits with 0.
"""

import argparse
import contextlib
import ctypes
import enum
import fcntl
import os
import re
import shlex
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
# These pages start from a fresh clone, so they must put `apus` on the PATH themselves.
FIRST_PAGES = ["README.md", "Docs/Start/QUICK-START.md"]
PAGES = [*FIRST_PAGES, "Docs/Secure/LOGINS.md", "Docs/Build/API.md", "Docs/Run/TROUBLESHOOTING.md"]
# Any other language is an error, so that a `bash` or untagged block cannot escape the test.
OTHER_LANGUAGES = {"text", "yaml", "json"}
EXAMPLE_SECONDS = 60
# How long a command in the background may take to finish the output of an example that has returned.
OUTPUT_SECONDS = 5
CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP, PR_SET_CHILD_SUBREAPER = 0x40000000, 0x8914, 1, 36
FENCE = re.compile(r"( *)```(.*)")
# Bash reports a killed background job whenever it notices, which may be during a later example.
JOB_NOTICE = re.compile(r"^.*: line \d+: +\d+ Killed .*\n", re.MULTILINE)
SWIFT_STAND_IN = """#!/bin/sh
case "$*" in
    "build "*) ;;
    *) echo "the stand-in for swift does not support: swift $*" >&2; exit 1 ;;
esac
"""


class Failure(Exception):
    """A page has wrong markup, or an example does not behave as its page says."""


class Mode(enum.Enum):
    """How a block is run. The value is the text of the comment before it."""

    SUCCEEDS = ""
    FAILS = "example: fails"
    OWN_TERMINAL = "example: own terminal"
    NOT_RUN = "not an example"


@dataclass
class Example:
    """One `sh` block. `expected` is None if the page shows no output for it."""

    location: str
    mode: Mode
    commands: str
    expected: str | None = None

    def matches(self, output: str) -> bool:
        if self.expected is None:
            return True
        pattern = "".join(
            r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + r"\n"
            for line in self.expected.splitlines()
        )
        return re.fullmatch(pattern, "".join(line.rstrip() + "\n" for line in output.splitlines())) is not None

    def failure(self, problem: str, output: str) -> Failure:
        parts = [f"{self.location}: {problem}", "--- commands", self.commands]
        if self.expected is not None:
            parts += ["--- the page shows", self.expected]
        return Failure("\n".join(part.rstrip() for part in [*parts, "--- output", output]))


def parse_mode(previous_line: str, location: str) -> Mode:
    comment = re.fullmatch(r"<!-- *(.*?) *-->", previous_line.strip())
    if not comment:
        return Mode.SUCCEEDS
    if re.fullmatch(Mode.NOT_RUN.value + ": .+", comment[1]):
        return Mode.NOT_RUN
    if comment[1] in (Mode.FAILS.value, Mode.OWN_TERMINAL.value):
        return Mode(comment[1])
    raise Failure(f"{location}: unknown comment '{comment[1]}'; run_examples.py --help lists the valid ones")


def read_block(lines: Iterator[tuple[int, str]], indent: str, location: str) -> str:
    """Consumes the lines up to the closing fence, and returns them without the fence's indentation."""
    body = ""
    for _, line in lines:
        if line.strip() == "```":
            return body
        body += line.removeprefix(indent) + "\n"
    raise Failure(f"{location}: the code block is not closed")


def parse_page(page: str) -> list[Example]:
    examples: list[Example] = []
    may_be_output, previous_line = False, ""
    lines = enumerate((REPOSITORY / page).read_text().splitlines(), start=1)
    for number, line in lines:
        if fence := FENCE.fullmatch(line):
            location, language = f"{page}:{number}", fence[2].strip()
            body = read_block(lines, fence[1], location)
            if language == "sh":
                examples.append(Example(location, parse_mode(previous_line, location), body))
            elif language not in OTHER_LANGUAGES:
                raise Failure(f"{location}: tag the code block with sh or one of {', '.join(sorted(OTHER_LANGUAGES))}")
            elif language == "text" and may_be_output:
                examples[-1].expected = body
            may_be_output = language == "sh"
        elif line.startswith("#"):
            may_be_output = False
        previous_line = line
    for example in examples:
        if example.mode is Mode.OWN_TERMINAL and example.expected is None:
            raise Failure(f"{example.location}: show the output that tells the reader when to continue")
    if all(example.mode is Mode.NOT_RUN for example in examples):
        raise Failure(f"{page}: found no example to run")
    return examples


def wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def enter_network_namespace() -> bool:
    """Gives this process and its children a new loopback interface. Returns False without the privilege."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return False
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    return True


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Workspace:
    """A directory that looks like a built clone, and the shells that run one page's examples in it."""

    def __init__(self, root: Path, binary: Path, has_apus_on_path: bool) -> None:
        self.root, self.clone = root, root / "clone"
        self.shells: list[subprocess.Popen[bytes]] = []
        products = self.clone / ".build/release"
        products.mkdir(parents=True)
        (products / "apus").symlink_to(binary)
        (self.clone / "Tests").mkdir()
        for makefile in ["Makefile", "Tests/targets.mk"]:
            shutil.copy(REPOSITORY / makefile, self.clone / makefile)
        write_program(self.clone / "Packaging/install-deps.sh", "#!/bin/sh\n")
        write_program(root / "bin/swift", SWIFT_STAND_IN)
        folders = [root / "bin", *([products] if has_apus_on_path else []), os.environ["PATH"]]
        # Nothing else is inherited: proxy variables, APUS_ options and make's flags would change the examples.
        self.environment = {"PATH": ":".join(map(str, folders)), "HOME": str(root), "TMPDIR": str(root), "LC_ALL": "C"}
        self.main_shell = self.open_shell()

    def open_shell(self) -> subprocess.Popen[bytes]:
        """Starts bash as the leader of a process group, which then contains everything that the shell starts."""
        shell = subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0,
            cwd=self.clone, env=self.environment, start_new_session=True)
        self.shells.append(shell)
        return shell

    def close(self) -> None:
        for shell in self.shells:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.communicate()
            # This process is a subreaper, so the shell's orphans are now its children.
            with contextlib.suppress(ChildProcessError):
                while True:
                    os.waitpid(-shell.pid, 0)

    def print_logs(self) -> None:
        # Not recursive: the data directories have binary files with the same suffix.
        for log in sorted(self.root.glob("*/*.log")):
            print(f"End of {log.name}:", *log.read_text(errors="replace").splitlines()[-15:], sep="\n")

    def run(self, example: Example) -> None:
        folder = Path(tempfile.mkdtemp(prefix="example-", dir=self.root))
        is_server = example.mode is Mode.OWN_TERMINAL
        commands, failed, done = folder / "commands", folder / "failed", folder / "done"
        output = folder / ("terminal.log" if is_server else "output")
        commands.write_text(example.commands)
        output.touch()
        shell = self.open_shell() if is_server else self.main_shell
        assert shell.stdin is not None
        # `source` keeps variables, the working directory and background jobs for the next example.
        shell.stdin.write(
            f"trap {shlex.quote('touch ' + shlex.quote(str(failed)))} ERR\n"
            f"source {shlex.quote(str(commands))} </dev/null >>{shlex.quote(str(output))} 2>&1\n"
            f"touch {shlex.quote(str(done))}\n".encode())

        def printed() -> str:
            return JOB_NOTICE.sub("", output.read_text(errors="replace"))

        def has_ended() -> bool:
            return done.exists() or shell.poll() is not None

        if not wait_until(lambda: has_ended() or (is_server and example.matches(printed())), EXAMPLE_SECONDS):
            raise example.failure(f"timed out after {EXAMPLE_SECONDS} s", printed())
        if shell.poll() is not None:
            raise example.failure("the example ended the shell", printed())
        if is_server and has_ended():
            raise example.failure("the example ended, but should keep running", printed())
        if failed.exists() != (example.mode is Mode.FAILS):
            raise example.failure("a command failed" if failed.exists() else "no command failed", printed())
        if not wait_until(lambda: example.matches(printed()), OUTPUT_SECONDS):
            raise example.failure("the output differs from the page", printed())


def run_page(page: str, examples: list[Example], binary: Path) -> None:
    runnable = [example for example in examples if example.mode is not Mode.NOT_RUN]
    with (
        tempfile.TemporaryDirectory(prefix="apus-") as directory,
        contextlib.closing(Workspace(Path(directory), binary, page not in FIRST_PAGES)) as workspace,
    ):
        try:
            for example in runnable:
                workspace.run(example)
        except Failure:
            workspace.print_logs()
            raise
    compared = sum(example.expected is not None for example in runnable)
    print(f"{page}: passed: {len(runnable)} run, {compared} with output compared,",
          f"{len(examples) - len(runnable)} marked as not an example", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program to test")
    parser.add_argument("--page", action="append", choices=PAGES, help="run only this page; may be repeated")
    arguments = parser.parse_args()
    if not arguments.binary.is_file() or not os.access(arguments.binary, os.X_OK):
        raise Failure(f"{arguments.binary} is not an executable file; build it with `make build`")
    # These signals must end the examples' processes too.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0)
    pages = {page: parse_page(page) for page in arguments.page or PAGES}
    for page, examples in pages.items():
        if enter_network_namespace():
            run_page(page, examples, arguments.binary.resolve())
        else:
            print(f"{page}: skipped: cannot create a network namespace, which needs root")


if __name__ == "__main__":
    try:
        main()
    except (Failure, OSError) as error:
        sys.exit(f"FAILED: {error}")
