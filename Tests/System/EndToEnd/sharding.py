"""Runs a scenario of `apus-perf` in several shards, and merges them."""

import contextlib
import datetime
import itertools
import json
import pathlib
import socket
import subprocess
import threading

import harness

PERF = harness.BINARY + "-perf"
# The time for all generators to start on a busy machine.
LEAD_SECONDS = 6
numbers = itertools.count(1)


class ShardedRun(contextlib.ExitStack):
    """Starts a shard for each of `hosts`. `NAME` in the scenario becomes a name that no other run has.

    `prefixes` are commands that each shard runs under, and `options` are further arguments for each.
    """

    def __init__(self, directory: pathlib.Path, text: str, hosts, prefixes=None, options=None):
        super().__init__()
        self.name = f"run{next(numbers)}"
        self.directory, self.processes = directory, []
        self.files = [directory / f"{self.name}-{number}.json" for number in range(1, len(hosts) + 1)]
        self.page, self.merged = directory / f"{self.name}.html", directory / f"{self.name}.json"
        scenario = directory / f"{self.name}.yaml"
        scenario.write_text(text.replace("NAME", self.name))
        start = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=LEAD_SECONDS)
        for index, host in enumerate(hosts):
            command = [*(prefixes[index] if prefixes else []), PERF, "run", scenario, "-h", host, "--prefix", self.name,
                       "--shard", f"{index + 1}/{len(hosts)}", "--run", self.name, "--start-at", start.isoformat(),
                       "--json", self.files[index], *(options[index] if options else [])]
            with self.files[index].with_suffix(".log").open("w") as log:
                self.processes.append(self.enter_context(
                    subprocess.Popen(command, stdout=log, stderr=log, env=harness.ENVIRONMENT)))
            self.callback(self.processes[-1].kill)

    def wait(self, seconds=2 * harness.PATIENCE_SECONDS):
        for process, file in zip(self.processes, self.files, strict=True):
            if process.wait(seconds) != 0:
                raise AssertionError(f"{file.stem} exited with {process.returncode}:\n"
                                     + file.with_suffix(".log").read_text())
        return self

    def report(self, files=None) -> subprocess.CompletedProcess[str]:
        command = [PERF, "report", *(files or self.files), "-o", self.page, "--json", self.merged]
        return subprocess.run(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600)

    @property
    def end(self):
        """The merged results, after `report`."""
        return json.loads(self.merged.read_text().splitlines()[-1])


def ledger_line(file: pathlib.Path) -> str:
    return next(line for line in file.read_text().splitlines() if json.loads(line)["line"] == "ledger")


class SwallowingProxy(contextlib.ExitStack):
    """Loses one message that its publisher takes for acknowledged: the `number`th to a topic with `/data/`.

    It gives that message a topic without subscribers.
    """

    def __init__(self, broker: str, number: int, host="127.0.0.1"):
        super().__init__()
        address, port = broker.split(":")
        self.broker, self.number, self.seen = (address, int(port)), number, itertools.count(1)
        self.listener = self.enter_context(socket.create_server((host, 0), backlog=1024))
        self.address = f"{host}:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, broker = self.listener.accept()[0], socket.create_connection(self.broker)
                for ends in ((client, broker, True), (broker, client, False)):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target, tampers):
        with source, contextlib.suppress(OSError):
            while data := source.recv(65536):
                if tampers and b"/data/" in data and next(self.seen) == self.number:
                    data = data.replace(b"/data/", b"/void/", 1)
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
