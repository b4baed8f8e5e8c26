"""Numbered QoS 1 messages to persistent sessions, from clients that reconnect."""

import contextlib
import itertools
import threading

from guest import wait_until
from mqtt_client import PINGREQ, Client

# Several pairs, so that every node of three is likely to have a client.
PAIRS = 4
PAUSE_SECONDS = 0.2
PROGRESS_MESSAGES = 25


class Load(contextlib.ExitStack):
    """Each publisher has a session that reads along, and one that is offline until `verify`."""

    def __init__(self, address, **login):
        super().__init__()
        self.address, self.login = address, login
        self.acknowledged = {f"load/{number}": set() for number in range(PAIRS)}
        self.received = {(kind, topic): set() for topic in self.acknowledged for kind in ("online", "offline")}
        self.numbers, self.interruptions = itertools.count(), []
        self.stop_publishing, self.stop_receiving = threading.Event(), threading.Event()

    def __enter__(self):
        for kind, topic in self.received:
            with Client(self.address, f"{kind}/{topic}", clean=False, timeout=60, **self.login) as client:
                assert client.subscribe(topic) == 1
        self.publishers = [
            self.start(self.publish, "publisher", topic, self.stop_publishing) for topic in self.acknowledged]
        self.start_receivers("online")
        return self

    def start_receivers(self, kind):
        for topic in self.acknowledged:
            self.start(self.receive, kind, topic, self.stop_receiving)

    def start(self, step, kind, topic, stop):
        def repeat():
            while not stop.wait(1):
                try:
                    client = Client(self.address, f"{kind}/{topic}", clean=kind == "publisher", **self.login)
                    with contextlib.closing(client):
                        while client.code == 0 and not stop.is_set():
                            step(client, kind, topic)
                except OSError as error:
                    self.interruptions.append(error)

        thread = threading.Thread(target=repeat, daemon=True)
        thread.start()
        self.callback(thread.join)
        self.callback(stop.set)
        return thread

    def publish(self, client, _, topic):
        number = next(self.numbers)
        if client.publish(topic, str(number)) < 0x80:
            self.acknowledged[topic].add(number)
        self.stop_publishing.wait(PAUSE_SECONDS)

    def receive(self, client, kind, topic):
        try:
            self.received[kind, topic].add(int(client.receive(timeout=2).payload))
        except TimeoutError:
            # `ping` would acknowledge messages that a lost connection then keeps from this thread.
            client.send(PINGREQ)

    def wait_for_progress(self):
        goals = {topic: len(numbers) + PROGRESS_MESSAGES for topic, numbers in self.acknowledged.items()}
        wait_until(lambda: all(len(self.acknowledged[topic]) >= goal for topic, goal in goals.items()),
                   "every publisher gets acknowledgements")

    def missing(self):
        return {(kind, topic): sorted(lost)[:20] for (kind, topic), numbers in self.received.items()
                if (lost := self.acknowledged[topic] - numbers)}

    def verify(self):
        self.wait_for_progress()
        self.stop_publishing.set()
        for thread in self.publishers:
            thread.join()
        self.start_receivers("offline")
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not self.missing(), "all messages arrive")
        assert not self.missing(), f"acknowledged messages are lost, among them {self.missing()}"
        assert self.interruptions, "no client noticed the fault"
        print(f"{sum(map(len, self.acknowledged.values()))} acknowledged, none lost, "
              f"{len(self.interruptions)} failed connections")
