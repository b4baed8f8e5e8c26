"""Commands and daemons in the guest. All times are those of the guest's clock."""

import contextlib
import re
import subprocess
import time
from pathlib import Path

TEST_FOLDER = Path("/test")
CLONE = TEST_FOLDER / "clone"
PATIENCE_SECONDS = 300

if Path(__file__).resolve().parent != TEST_FOLDER:
    raise ImportError("these tests change the whole machine, so they run only in the guest of `make container-test`")


def attempt(script, stdin=""):
    """Runs a script in the clone."""
    return subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=CLONE, input=stdin, capture_output=True,
                          text=True, timeout=2 * PATIENCE_SECONDS)


def shell(script, stdin=""):
    """Returns the output of a script, which must succeed."""
    done = attempt(script, stdin)
    assert done.returncode == 0, f"'{script}' exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def wait_until(condition, what):
    """The pause is long, because an attempt may take much of an emulated processor."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"not within {PATIENCE_SECONDS} s: {what}"
        time.sleep(2)


def wait_for(script, output=""):
    """Repeats a script until it succeeds and prints the text."""
    def succeeds():
        nonlocal done
        done = attempt(script)
        return done.returncode == 0 and output in done.stdout

    done = None
    try:
        wait_until(succeeds, f"'{script}' succeeds with '{output}'")
    except AssertionError as error:
        error.add_note(done.stdout + done.stderr)
        raise


def type_password(command, password):
    """Runs a command on a terminal, and answers each of its prompts."""
    with subprocess.Popen(["timeout", str(PATIENCE_SECONDS), "script", "-qec", command, "/dev/null"], bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        output = b""
        while data := process.stdout.read(4096):
            output += data
            if output.endswith(b": "):
                # A prompt discards what was typed before it turned the echo off.
                time.sleep(0.5)
                process.stdin.write(f"{password}\n".encode())
    assert process.returncode == 0, f"'{command}' exited with {process.returncode}: {output}"


def printed(part):
    """The only command of CONTAINERS.md that contains a text, from a code block or from a sentence."""
    pieces = re.split(r"```(?:sh)?\n", (CLONE / "Docs/Run/CONTAINERS.md").read_text())
    commands = "".join(pieces[1::2]).replace("\\\n", "").splitlines() + re.findall("`(.*?)`", "".join(pieces[::2]))
    found = {command for command in commands if part in command}
    assert len(found) == 1, f"expected one command with '{part}' in CONTAINERS.md, and found {found}"
    return found.pop()


@contextlib.contextmanager
def daemon(command):
    with open(f"/var/log/{command.split()[0]}.log", "w") as log:
        process = subprocess.Popen(command.split(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield
    finally:
        process.terminate()
        process.wait(PATIENCE_SECONDS)
