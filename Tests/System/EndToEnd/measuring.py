"""What measure_streams.py and measure_delayed.py share."""

import contextlib
import pathlib
import re
import subprocess
import threading
import time

import harness


def perf(node, words):
    """The command that runs apus-perf against a node."""
    return [harness.BINARY + "-perf", *words.split(), "-h", node.listeners["tcp"], "--quiet"]


def cpu_seconds(node):
    return sum(map(int, pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split()[13:15])) / 100


def memory_bytes(node):
    return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())[1]) << 10


def publish(node, topic, count, more=""):
    """Publishes messages of 256 B at QoS 1, and returns the node's CPU time for each, in microseconds."""
    before = cpu_seconds(node)
    words = f"pub -t {topic} -c 10 -I 0 -q 1 -s 256 -L {count} --duration 20m {more}"
    subprocess.run(perf(node, words), check=True)
    return (cpu_seconds(node) - before) / count * 1e6


def milliseconds(action):
    start = time.monotonic()
    action()
    return (time.monotonic() - start) * 1000


def percentile(values, percent):
    return sorted(values)[len(values) * percent // 100]


@contextlib.contextmanager
def round_trips(node, topic_filter="echo", topic="echo", **options):
    """Collects the milliseconds from a publish to its delivery, while the block runs."""
    times, stop = [], threading.Event()

    def run():
        while not stop.wait(0.005):
            times.append(milliseconds(lambda: (client.publish(topic), client.receive())))
    with node.connect("echo", **options) as client:
        client.subscribe(topic_filter)
        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield times
        finally:
            stop.set()
            thread.join()
