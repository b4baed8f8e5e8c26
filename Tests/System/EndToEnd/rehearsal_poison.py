"""A tenant of the rehearsal whose keyed group meets a poison message while machines fail."""

import contextlib

import harness
from group_consumers import POISON, Consumers
from mqtt_client import Client, Message

KEYS, JOBS = 20, 400
PATH = "/groups/jobs{}?tenant=jobs"
# The last delivery of a message begins again whenever its group gets a new leader.
SETTLE_SECONDS = 150


class PoisonedGroup:
    def __init__(self, fronts: list[harness.Node], secret: str) -> None:
        self.fronts = fronts
        self.secret = secret
        self.consumers: Consumers | None = None
        definition = {"filter": "jobs/#", "strategy": "topic[1]", "keepWithoutMembers": True, "maxDeliveries": 3}
        assert fronts[0].api("PUT", PATH.format(""), definition).status == 201

    def connect(self, number: int) -> Client:
        return self.fronts[number % len(self.fronts)].connect(
            f"worker-{number}", user="jobs/service", password=self.secret, timeout=harness.PATIENCE_SECONDS)

    def publish(self, messages: list[tuple[str, bytes]]) -> None:
        with self.connect(99) as client:
            assert set(client.publish_all([Message(*one, 1, False, {}) for one in messages])) == {0}

    def open(self) -> None:
        jobs = [(f"jobs/{number % KEYS}", b"%d" % number) for number in range(JOBS)]
        self.publish([*jobs[:JOBS // 2], ("jobs/7", POISON), *jobs[JOBS // 2:]])
        self.consumers = Consumers(self.connect, "$share/jobs/jobs/#")

    def is_done(self) -> bool:
        return self.fronts[0].api("GET", PATH.format("")).json.get("status", {}).get("queuedMessages") == 0

    def close(self) -> tuple[bool, str]:
        """Returns whether the check has passed, and its figures."""
        assert self.consumers
        with contextlib.suppress(AssertionError):
            harness.wait_until(self.is_done, seconds=SETTLE_SECONDS)
        self.consumers.stop()
        # An outage between storing a letter and removing its message repeats the letter.
        letters = {(one["topic"], one["payload"])
                   for one in self.fronts[0].api("GET", PATH.format("/dead-letters")).json["items"]}
        self.fronts[0].api("DELETE", PATH.format("") + "&purge=true")
        count, is_in_order = self.consumers.count, self.consumers.is_in_order
        return letters == {("jobs/7", "poison")} and count == JOBS and is_in_order, (
            f"the group has processed {count} of {JOBS} jobs {'in' if is_in_order else 'out of'} order, "
            f"after {self.consumers.crashes} crashes; its dead letters are {sorted(letters)}")
