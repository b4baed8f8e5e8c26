"""Runs shell commands in parallel, each once and within a time limit, and leaves no process behind."""

import contextlib
import ctypes
import math
import os
import signal
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import NoReturn

import skips

PR_SET_PDEATHSIG, PR_CAPBSET_DROP, PR_SET_CHILD_SUBREAPER = 1, 24, 36
CAP_SYS_NICE = 23
STOP_SIGNALS = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP]
# How long the processes of a step get between SIGTERM and SIGKILL.
GRACE_SECONDS = 5
PROGRESS_SECONDS = 120
POLL_SECONDS = 0.1


@dataclass(frozen=True)
class Lane:
    """A group of steps, of which at most `width` run at a time."""

    name: str
    width: int
    niceness: int = 0


@dataclass(frozen=True)
class Step:
    """A bash command. It starts when the steps in `needs` have passed and those in `after` have ended."""

    name: str
    command: str
    lane: Lane
    minutes: float
    needs: Sequence[str] = ()
    after: Sequence[str] = ()


@dataclass(frozen=True)
class Result:
    """`problem` is empty if the step passed. `start` is None if it did not run. Times are in seconds."""

    step: Step
    problem: str
    output: str = ""
    start: float | None = None
    seconds: float = 0
    cpu_seconds: float = 0


def clock(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def children() -> list[int]:
    found = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(path.read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                found.append(int(path.parent.name))
    return found


def lower_priority(niceness: int) -> None:
    """Applies to this process and all that it starts.

    SwiftPM's threads reset their niceness to 0 if they may, and the compilers inherit that.
    Root therefore gives up that right.
    """
    if niceness:
        os.nice(niceness)
        ctypes.CDLL(None).prctl(PR_CAPBSET_DROP, ctypes.c_ulong(CAP_SYS_NICE), 0, 0, 0)


class Supervisor:
    """The parent process of one step's command.

    It is a subreaper: a process of the step that loses its parent becomes its child, even from another session.
    Ending children until none is left therefore ends all processes of the step, and no others.
    """

    def __init__(self, step: Step, log: Path) -> None:
        self.step, self.log = step, log
        self.is_stopped = False
        self.statuses: dict[int, int] = {}

    def stop(self, _number: int, _frame: FrameType | None) -> None:
        self.is_stopped = True

    def reap(self) -> bool:
        """Collects the children that have exited. Returns whether any child is left."""
        try:
            while (child := os.waitpid(-1, os.WNOHANG))[0]:
                self.statuses[child[0]] = os.waitstatus_to_exitcode(child[1])
        except ChildProcessError:
            return False
        return True

    def end_descendants(self) -> None:
        deadline, warned = time.monotonic() + GRACE_SECONDS, set()
        while self.reap():
            for child in children():
                if time.monotonic() > deadline:
                    os.kill(child, signal.SIGKILL)
                elif child not in warned:
                    warned.add(child)
                    os.kill(child, signal.SIGTERM)
            time.sleep(POLL_SECONDS)

    def run(self) -> str:
        """Runs the command, and returns the problem, if any."""
        lower_priority(self.step.lane.niceness)
        shell = os.posix_spawnp(
            "bash", ["bash", "-euo", "pipefail", "-c", self.step.command], os.environ,
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_OPEN, 1, str(self.log), os.O_WRONLY | os.O_APPEND, 0),
                (os.POSIX_SPAWN_DUP2, 1, 2),
            ],
            # Python ignores these two, and a child would inherit that.
            setsigdef=[signal.SIGPIPE, signal.SIGXFSZ], setpgroup=0)
        deadline = time.monotonic() + self.step.minutes * 60
        while self.reap() and shell not in self.statuses:
            if self.is_stopped:
                return "interrupted"
            if time.monotonic() > deadline:
                return f"not finished within {self.step.minutes:g} minutes"
            time.sleep(POLL_SECONDS)
        return f"exit status {self.statuses[shell]}" if self.statuses[shell] else ""

    def main(self, report: int) -> NoReturn:
        """Runs in the forked process. Writes the problem to the descriptor `report`."""
        status = 1
        try:
            for number in STOP_SIGNALS:
                signal.signal(number, self.stop)
            for option, value in [(PR_SET_CHILD_SUBREAPER, 1), (PR_SET_PDEATHSIG, signal.SIGTERM)]:
                ctypes.CDLL(None).prctl(option, ctypes.c_ulong(value), 0, 0, 0)
            try:
                problem = self.run()
            finally:
                self.end_descendants()
            os.write(report, problem.encode())
            status = 1 if problem else 0
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(status)


@dataclass(frozen=True)
class Running:
    step: Step
    start: float
    report: int


class Runner:
    """Starts steps in the order of their list, as soon as their lane and their predecessors allow.

    A predecessor that is not in the list counts as passed. A failure stops only the steps that need the failed one.
    """

    def __init__(self, steps: Sequence[Step], logs: Path, on_result: Callable[[Result], None] = lambda _: None) -> None:
        self.waiting, self.logs, self.on_result = list(steps), logs, on_result
        self.names = {step.name for step in steps}
        self.running: dict[int, Running] = {}
        self.results: dict[str, Result] = {}
        self.began = self.last_output = time.monotonic()
        self.is_stopped = False

    @property
    def elapsed(self) -> float:
        return time.monotonic() - self.began

    def say(self, text: str) -> None:
        print(f"[{clock(self.elapsed)}] {text}", flush=True)
        self.last_output = time.monotonic()

    def log(self, step: Step) -> Path:
        return self.logs / f"{step.name}.log"

    def stop(self, _number: int, _frame: FrameType | None) -> None:
        self.is_stopped = True

    def run(self, minutes: float = math.inf) -> list[Result]:
        """Returns a result for every step, in the order of the list. After `minutes`, the unfinished steps fail."""
        order = [step.name for step in self.waiting]
        for number in STOP_SIGNALS:
            signal.signal(number, self.stop)
        while self.waiting or self.running:
            if self.elapsed > minutes * 60 and not self.is_stopped:
                self.say(f"FAILED: the run has reached its limit of {minutes:g} minutes")
                self.is_stopped = True
            count = len(self.waiting)
            for step in list(self.waiting):
                self.consider(step)
            if not self.running and len(self.waiting) == count:
                raise ValueError(f"these steps wait for each other: {[step.name for step in self.waiting]}")
            time.sleep(POLL_SECONDS)
            for process in list(self.running):
                if self.is_stopped:
                    os.kill(process, signal.SIGTERM)
                self.collect(process)
            if time.monotonic() > self.last_output + PROGRESS_SECONDS:
                self.say("still running: " + ", ".join(one.step.name for one in self.running.values()))
        return [self.results[name] for name in order]

    def consider(self, step: Step) -> None:
        failed = [name for name in step.needs if name in self.results and self.results[name].problem]
        is_due = all(name in self.results or name not in self.names for name in [*step.needs, *step.after])
        has_room = sum(one.step.lane == step.lane for one in self.running.values()) < step.lane.width
        if self.is_stopped or failed:
            reason = "the run was interrupted" if self.is_stopped else f"it needs {failed[0]}"
            self.results[step.name] = Result(step, f"not run: {reason}")
            self.on_result(self.results[step.name])
        elif is_due and has_room:
            self.start(step)
        else:
            return
        self.waiting.remove(step)

    def start(self, step: Step) -> None:
        self.say(f"start {step.name}")
        log = self.log(step)
        log.parent.mkdir(parents=True, exist_ok=True)
        log.write_text(f"$ {step.command}\n")
        reader, writer = os.pipe()
        if (process := os.fork()) == 0:
            Supervisor(step, log).main(writer)
        os.close(writer)
        self.running[process] = Running(step, self.elapsed, reader)

    def collect(self, process: int) -> None:
        ended, status, usage = os.wait4(process, os.WNOHANG)
        if not ended:
            return
        one = self.running.pop(process)
        with open(one.report) as report:
            problem = report.read() or ("its supervisor failed" if status else "")
        output = self.log(one.step).read_text(errors="replace")
        problem = problem or skips.problem(one.step.name, output)
        seconds = self.elapsed - one.start
        self.results[one.step.name] = Result(
            one.step, problem, output, one.start, seconds, usage.ru_utime + usage.ru_stime)
        self.on_result(self.results[one.step.name])
        sys.stdout.write(f"\n----- {one.step.name} -----\n{output.rstrip()}\n")
        self.say(f"{'FAILED' if problem else 'passed'} {one.step.name} in {clock(seconds)} {problem}".rstrip())
