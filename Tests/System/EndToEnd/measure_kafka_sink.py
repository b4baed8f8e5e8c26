#!/usr/bin/env python3
"""Measures how fast a Kafka sink drains a backlog: measure_kafka_sink.py [BINARY...].

The mock cluster has one broker. Several binaries take turns, so that their figures can be compared on a busy machine.
"""

import contextlib
import itertools
import statistics
import sys
import time

import harness
from destinations import Kafka
from mqtt_client import Message
from relays import KafkaLink

ROUNDS = 3
# The size of a payload, and the number of messages.
BACKLOGS = [(100, 120_000), (1_000, 24_000)]


def drain(node, size, count, partitions, round_trip):
    """Returns the messages a second."""
    with contextlib.closing(Kafka()) as kafka, contextlib.closing(KafkaLink(kafka, round_trip)) as link:
        kafka.create_topic("t", partitions)
        link.start()
        node.api("PUT", "/sinks/s", {"topics": ["t/#"], "kafka": {"servers": link.servers, "topic": "t"}})

        def wait_for(**fields):
            harness.wait_until(lambda: fields.items() <= node.api("GET", "/sinks/s").json.items(), str(fields))

        with node.connect(timeout=harness.PATIENCE_SECONDS) as client:
            client.publish("t/0", "connects the producer")
            wait_for(delivered=1)
            node.api("POST", "/sinks/s/pause")
            wait_for(state="paused")
            for _ in range(count // 500):
                client.publish_all([Message(f"t/{key}", b"x" * size, 1, False, {}) for key in range(500)])
        start = time.monotonic()
        node.api("POST", "/sinks/s/resume")
        wait_for(backlog=0)
        seconds = time.monotonic() - start
        node.api("DELETE", "/sinks/s?purge=true")
        return count / seconds


def main(binaries):
    with contextlib.ExitStack() as stack:
        nodes = []
        for harness.BINARY in binaries:
            nodes += stack.enter_context(harness.Cluster()).start(1)
        print("bytes  partitions  round trip  messages a second: median (lowest to highest)")
        for (size, count), partitions, round_trip in itertools.product(BACKLOGS, (1, 16), (0, 0.1)):
            rounds = [[drain(node, size, count, partitions, round_trip) for node in nodes] for _ in range(ROUNDS)]
            figures = [f"{statistics.median(rates):7.0f} ({min(rates):.0f} to {max(rates):.0f})"
                       for rates in zip(*rounds, strict=True)]
            print(f"{size:5}  {partitions:10}  {round_trip * 1000:7.0f} ms  " + "  ".join(figures), flush=True)


if __name__ == "__main__":
    main(sys.argv[1:] or [harness.BINARY])
