#!/usr/bin/env python3
"""Runs the shell examples of the manual as a reader would paste them, and checks the output that the pages show.

Each procedure gets a network namespace, a temporary directory and one bash process, which runs its `sh` blocks in
order. Every command must succeed. A `text` block that follows an `sh` block in the same section is its whole output,
standard error included. In that block, `...` stands for any text within a line, and a line of only `...` stands for
any number of lines.

A page is one procedure, unless a comment begins another. The other comments stand on the line before a block:

    <!-- setup: PAGE#SECTION -->        begins a procedure with that page's examples, up to the end of that section
    <!-- example: fails -->             at least one command must fail
    <!-- example: own terminal -->      runs in a second shell and keeps running; the page must show its output
    <!-- example: downloads -->         installs a library, so it gets the caller's network and environment
    <!-- file: NAME -->                 is saved as that file
    <!-- not an example: REASON -->     is not run; examples.py lists the valid reasons

Every `yaml` block must be a valid configuration of a node, unless it defines a sink or source.

The temporary directory has the repository's Makefile and the programs in StandIns, so `make run` starts the given
binary and builds nothing, and `sudo apt install postgresql` starts a private server. Exits with 1 if an example fails.
Without the privilege to create a network namespace, it checks only the YAML, prints "skipped" and exits with 0.
"""

import argparse
import contextlib
import ctypes
import functools
import io
import multiprocessing
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import manual
from examples import Example, Mode, procedures
from manual import REPOSITORY, Failure

# These pages start from a fresh clone, so they must put `apus` on the PATH themselves.
FIRST_PAGES = {"README.md", "INSTALL.md"}
# These take long, or need more than `install-deps.sh --examples` installs.
SLOW_PAGES = {
    "BENCHMARKING.md", "CLIENTS.md", "CLUSTER-KEY.md", "LOAD-BALANCERS.md", "MONITORING.md", "RECOVERY.md",
    "SCALING.md", "SHARDS.md", "UPGRADING.md",
}
# These run only when `--page` names them, as `.ci/release` does.
RELEASE_PAGES = {"TUTORIAL.md"}
# The examples mostly wait for nodes, so pages run side by side. The slow ones include benchmarks, and run alone.
PAGES_AT_ONCE = 2
EXAMPLE_SECONDS = 120
# How long a command in the background may take to finish the output of an example that has returned.
OUTPUT_SECONDS = 5
CLONE_NEWNET, PR_SET_CHILD_SUBREAPER = 0x40000000, 36
SYSTEM_PATH = os.environ["PATH"] + ":/usr/sbin:/sbin"
# A client that connects to the second address does not come from loopback, so Apus treats it as another machine.
INTERFACES = """link set lo up
link add lan type veth peer name lan-peer
address add 192.0.2.1/24 dev lan
link set lan up
link set lan-peer up
"""
# Bash reports a killed background job whenever it notices, which may be during a later example.
JOB_NOTICE = re.compile(r"^.*: line \d+: +\d+ Killed .*\n", re.MULTILINE)
STAND_INS = Path(__file__).resolve().parent / "StandIns"
# Where Node.js and Go find Debian's client libraries.
LIBRARIES = {"NODE_PATH": "/usr/share/nodejs", "GOPATH": "/usr/share/gocode", "GO111MODULE": "off"}


def wait_until(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


@contextlib.contextmanager
def network_namespace() -> Iterator[bool]:
    """The processes that start inside this block get a network of their own. Yields False without the privilege."""
    with Path("/proc/self/ns/net").open() as original:
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            yield False
            return
        try:
            subprocess.run(["ip", "-batch", "-"], input=INTERFACES, text=True, env={"PATH": SYSTEM_PATH}, check=True)
            yield True
        finally:
            ctypes.CDLL(None).setns(original.fileno(), CLONE_NEWNET)


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Workspace:
    """A directory that looks like a built clone, and the shells that run one procedure in it."""

    def __init__(self, root: Path, binary: Path, has_apus_on_path: bool) -> None:
        self.root, self.clone = root, root / "clone"
        self.shells: list[subprocess.Popen[bytes]] = []
        products = self.clone / ".build/release"
        products.mkdir(parents=True)
        (products / "apus").symlink_to(binary)
        (products / "apus-perf").symlink_to(binary.with_name("apus-perf"))
        (self.clone / "Tests").mkdir()
        for makefile in ["Makefile", "Tests/targets.mk"]:
            shutil.copy(REPOSITORY / makefile, self.clone / makefile)
        write_program(self.clone / "Packaging/install-deps.sh", "#!/bin/sh\n")
        folders = [STAND_INS, *([products] if has_apus_on_path else []), SYSTEM_PATH]
        # Nothing else is inherited: proxy variables, APUS_ options and make's flags would change the examples.
        self.environment = {"PATH": ":".join(map(str, folders)), "HOME": str(root), "TMPDIR": str(root), "LC_ALL": "C"}
        self.environment |= LIBRARIES
        self.download_shell = self.open_shell(dict(os.environ))

    @functools.cached_property
    def main_shell(self) -> subprocess.Popen[bytes]:
        """Starts at the first example, and so inside the network namespace."""
        return self.open_shell(self.environment)

    def shell_for(self, mode: Mode) -> subprocess.Popen[bytes]:
        if mode is Mode.DOWNLOADS:
            assert self.download_shell.stdin is not None
            self.download_shell.stdin.write(f"cd -P /proc/{self.main_shell.pid}/cwd\n".encode())
            return self.download_shell
        return self.open_shell(self.environment) if mode is Mode.OWN_TERMINAL else self.main_shell

    def open_shell(self, environment: dict[str, str]) -> subprocess.Popen[bytes]:
        """Starts bash as the leader of a process group, which then contains everything that the shell starts."""
        shell = subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0,
            cwd=self.clone, env=environment, start_new_session=True)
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

    def run(self, example: Example) -> str:
        """Returns what the example printed."""
        folder = Path(tempfile.mkdtemp(prefix="example-", dir=self.root))
        is_server = example.mode is Mode.OWN_TERMINAL
        commands, failed, done = folder / "commands", folder / "failed", folder / "done"
        output = folder / ("terminal.log" if is_server else "output")
        commands.write_text(example.commands)
        output.touch()
        shell = self.shell_for(example.mode)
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
        return printed()


def check_configurations(page: Path, binary: Path) -> None:
    for block in manual.read(page):
        if isinstance(block, manual.Block) and block.language == "yaml" and not block.text.startswith("name:"):
            with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
                print(block.text, file=file, flush=True)
                command = [str(binary), "serve", "--config", file.name, "--print-config"]
                result = subprocess.run(command, capture_output=True, text=True, env={}, check=False)
            if result.returncode != 0:
                raise Failure(f"{block.location}: the configuration is invalid\n{result.stderr}")


def run_procedure(page: Path, procedure: list[Example], binary: Path, is_verbose: bool) -> str:
    """Returns the result in words."""
    start = time.monotonic()
    with (
        tempfile.TemporaryDirectory(prefix="apus-") as directory,
        contextlib.closing(Workspace(Path(directory), binary, page.name not in FIRST_PAGES)) as workspace,
        network_namespace() as is_isolated,
    ):
        if not is_isolated:
            return "skipped: cannot create a network namespace, which needs root"
        try:
            for example in procedure:
                output = workspace.run(example)
                if is_verbose:
                    print(f"--- {example.location}, after {time.monotonic() - start:.1f} s\n{output}".rstrip())
        except Failure:
            workspace.print_logs()
            raise
    compared = sum(example.expected is not None for example in procedure)
    return f"passed in {time.monotonic() - start:.0f} s: {len(procedure)} run, {compared} with output compared"


def run_page(page: Path, binary: Path, is_verbose: bool) -> tuple[bool, str]:
    """Returns whether the page has passed, and its report, which must not mix with that of another page."""
    with contextlib.redirect_stdout(io.StringIO()) as report:
        try:
            check_configurations(page, binary)
            for procedure in procedures(page):
                print(f"{page.relative_to(REPOSITORY)}: {run_procedure(page, procedure, binary, is_verbose)}")
        except Failure as failure:
            print(f"FAILED: {failure}")
            return False, report.getvalue()
    return True, report.getvalue()


def prepare_process() -> None:
    # These signals must end the examples' processes too.
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), 0, 0, 0)


def main() -> int:
    pages = {str(page.relative_to(REPOSITORY)): page for page in manual.user_pages()}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the apus program to test; apus-perf is looked for next to it")
    parser.add_argument("--page", action="append", choices=pages, metavar="PATH", help="only this page; may repeat")
    parser.add_argument("--slow", action="store_true", help="run the pages that are otherwise left out")
    parser.add_argument("--verbose", action="store_true", help="print the output of every example")
    arguments = parser.parse_args()
    if not arguments.binary.is_file() or not os.access(arguments.binary, os.X_OK):
        raise Failure(f"{arguments.binary} is not an executable file; build it with `make build`")
    usual = [page for page in pages.values() if page.name not in RELEASE_PAGES]
    chosen = [pages[name] for name in arguments.page or []]
    chosen = chosen or [page for page in usual if (page.name in SLOW_PAGES) == arguments.slow]
    run = functools.partial(run_page, binary=arguments.binary.resolve(), is_verbose=arguments.verbose)
    prepare_process()
    status = 0
    with multiprocessing.Pool(1 if arguments.slow else PAGES_AT_ONCE, prepare_process) as pool:
        for has_passed, report in pool.imap_unordered(run, chosen):
            print(report, end="", flush=True)
            if not has_passed:
                status = 1
        # Leaving the block sends SIGTERM to the workers, which is meant only for an interrupted run.
        pool.close()
        pool.join()
    return status


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Failure, OSError) as error:
        sys.exit(f"FAILED: {error}")
