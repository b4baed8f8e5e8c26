"""Members of a shared group that crash at a poison message, and are started again as a supervisor would."""

import collections
import contextlib
import threading
from collections.abc import Callable

from mqtt_client import PUBACK, SUBSCRIBE, Client, prefixed

POISON = b"poison"
RESTART_SECONDS = 0.2


class Consumers:
    """Each runs in a thread until `stop`. `connect` gets a consumer's number. Other payloads are numbers."""

    def __init__(self, connect: Callable[[int], Client], subscription: str | list[str], count: int = 3) -> None:
        self.is_fixed = False
        self.crashes = 0
        # By topic, in the order in which they were first processed.
        self.processed: dict[str, list[bytes]] = collections.defaultdict(list)
        self._lock, self._stopped = threading.Lock(), threading.Event()
        filters = [subscription] if isinstance(subscription, str) else subscription
        self._threads = [threading.Thread(target=self._run, args=(connect, number, filters), daemon=True)
                         for number in range(count)]
        for thread in self._threads:
            thread.start()

    @property
    def count(self) -> int:
        with self._lock:
            return sum(map(len, self.processed.values()))

    @property
    def is_in_order(self) -> bool:
        with self._lock:
            numbers = [[int(one) for one in payloads if one != POISON] for payloads in self.processed.values()]
        return all(one == sorted(one) for one in numbers)

    def stop(self) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()

    def _run(self, connect: Callable[[int], Client], number: int, filters: list[str]) -> None:
        while not self._stopped.wait(RESTART_SECONDS):
            with contextlib.suppress(OSError), contextlib.closing(connect(number)) as client:
                if client.code == 0:
                    # Waiting for SUBACK would acknowledge the messages that arrive before it.
                    body = b"".join(prefixed(one) + b"\1" for one in filters)
                    client.send(SUBSCRIBE, b"\0\1\0" + body, 2)
                    self._consume(client)

    def _consume(self, client: Client) -> None:
        while not self._stopped.wait(0.01):
            for topic, packet_id, payload in client.unacknowledged():
                with self._lock:
                    if payload == POISON and not self.is_fixed:
                        self.crashes += 1
                        return
                    if payload not in self.processed[topic]:
                        self.processed[topic].append(bytes(payload))
                client.send(PUBACK, packet_id)
