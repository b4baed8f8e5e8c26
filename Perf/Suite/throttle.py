"""Becomes a program that may use only a share of one core, like a container with a CPU limit, but without root.

usage: throttle.py SHARE PROGRAM [ARGUMENT...]

A child process stops the program every few milliseconds, until the CPU time of all its threads is within that share.
"""

import contextlib
import os
import signal
import sys
import time

# The program runs for this long between two stops, so each stop adds about as much to a message's latency.
SLICE_SECONDS = 0.003


def limit(pid: int, share: float) -> None:
    """Returns when the program has ended. Time that it leaves unused is saved for one slice at most."""
    clock = ~pid << 3 | 2
    used, paid_until = time.clock_gettime(clock), time.monotonic()
    while os.getppid() == pid:
        time.sleep(SLICE_SECONDS)
        before, used = used, time.clock_gettime(clock)
        paid_until = max(paid_until, time.monotonic() - 2 * SLICE_SECONDS) + (used - before) / share
        if (debt := paid_until - time.monotonic()) > 0:
            os.kill(pid, signal.SIGSTOP)
            time.sleep(debt)
            os.kill(pid, signal.SIGCONT)


def main(share: str, program: str, *arguments: str) -> None:
    pid = os.getpid()
    if os.fork():
        os.execvp(program, [program, *arguments])
    # Both the clock and a signal fail once the program has ended.
    with contextlib.suppress(OSError):
        limit(pid, float(share))


if __name__ == "__main__":
    main(*sys.argv[1:])
