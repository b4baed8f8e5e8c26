"""A tenant of the rehearsal in which the fate of every message is known, so that its books must balance exactly."""

import contextlib
import time
from collections.abc import Iterator

import harness
from mqtt_client import Client

QUEUE_SIZE = 100
# The numbers differ, so that a drop under the wrong reason cannot balance another.
OVERFLOWING, EXPIRING, OVERSIZE, OFFLINE_QOS0, ABANDONED = 13, 3, 5, 7, 11
# One delayed message is due each second. The postponed ones stay, even if a clock jumps by two days.
DELAYED, POSTPONED, POSTPONED_SECONDS = 60, 9, 86_400
PACKET_BYTES_MAX = 200
DROPS = {"overflow": 2 * OVERFLOWING, "expired": EXPIRING, "oversize": OVERSIZE, "offlineQoS0": OFFLINE_QOS0,
         "sessionClosed": ABANDONED}


class Books:
    """Each session subscribes to the topic of its own name, and is offline between `open` and `close`.

    A node's counters end with its process, so all drops happen before or after the events. The queues and the delayed
    messages must survive them.
    """

    def __init__(self, front: harness.Node, secret: str) -> None:
        self.front = front
        self.secret = secret

    def connect(self, name: str, **options: int) -> Client:
        return self.front.connect(name, user="books/service", password=self.secret, clean=False,
                                  timeout=harness.PATIENCE_SECONDS, **options)

    def publish(self, topic: str, count: int, width: int = 0, **options: int) -> None:
        with self.connect("publisher") as client:
            for number in range(count):
                client.publish(topic, str(number).zfill(width), **options)

    def open(self) -> None:
        for name in ("full", "delayed", "narrow", "abandoned"):
            with self.connect(name) as client:
                client.subscribe(name, qos=2)
        self.publish("full", QUEUE_SIZE + OVERFLOWING)
        self.publish("abandoned", ABANDONED)
        self.publish("abandoned", OFFLINE_QOS0, qos=0)
        self.publish("narrow", OVERSIZE, width=PACKET_BYTES_MAX)
        self.publish(f"$delayed/{POSTPONED_SECONDS}/delayed", POSTPONED)
        with self.connect("publisher") as client:
            for number in range(DELAYED):
                client.publish(f"$delayed/{number + 1}/delayed", str(number), qos=2)

    def waiting(self) -> int:
        return self.front.api("GET", "/delayed?tenant=books").json["total"]

    def close(self) -> Iterator[tuple[bool, str]]:
        """Yields whether each check has passed, and its figures. Afterwards the drops must equal `DROPS`."""
        with contextlib.suppress(AssertionError):
            harness.wait_until(lambda: self.waiting() <= POSTPONED, seconds=DELAYED + harness.PATIENCE_SECONDS)
        yield self.waiting() == POSTPONED, f"{self.waiting()} of {POSTPONED} postponed messages still wait"
        self.front.ctl("delayed", "cancel", "--all", "--tenant", "books")
        self.publish("full", OVERFLOWING)
        self.publish("narrow", EXPIRING, message_expiry=1)
        # This one arrives, after the broker has dropped those before it.
        self.publish("narrow", 1)
        # Expiry is rounded to whole seconds.
        time.sleep(3)
        for name, count in (("full", QUEUE_SIZE), ("delayed", DELAYED), ("narrow", 1)):
            numbers = self.collect(name, count)
            copies = len(numbers) - len(set(numbers))
            yield numbers == list(range(count)), (
                f"the session '{name}' has {len(numbers)} of {count} messages, {copies} of them repeated, "
                + ("in order" if numbers == sorted(numbers) else "out of order"))
        self.front.ctl("clients", "delete", "abandoned", "--tenant", "books")

    def collect(self, name: str, count: int) -> list[int]:
        """Empties a session's queue. After `count` messages, it waits only briefly for further ones."""
        numbers: list[int] = []
        with self.connect(name, maximum_packet_size=PACKET_BYTES_MAX) as client, contextlib.suppress(TimeoutError):
            while True:
                numbers.append(int(client.receive(timeout=20 if len(numbers) < count else 1).payload))
        return numbers
