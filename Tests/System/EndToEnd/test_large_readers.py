"""Many clients with large messages in groups, streams, outboxes and HTTP bodies keep a node within its memory."""

import base64
import functools
import json
import threading
import time
import unittest
from collections.abc import Callable

import harness
from harness import PATIENCE_SECONDS, wait_until
from large_memory import IMAGE, LIMIT_MIB, at_once
from mqtt_client import Client
from rollout import peak_mib

OPTIONS = harness.UNTIMED | {"limits.memory": f"{LIMIT_MIB}MiB", "loops": 2}
# Together, their images are as large as the limit.
CLIENTS = 32


def for_all_clients(work: Callable[[int], None]) -> None:
    at_once(*(functools.partial(work, index) for index in range(CLIENTS)))


class LargeReaderTests(unittest.TestCase):
    def setUp(self) -> None:
        self.node = self.enterContext(harness.Cluster()).start(1, OPTIONS)[0]

    def connect(self, name: str = "", clean: bool = True) -> Client:
        client: Client = self.node.connect(name, clean=clean, timeout=PATIENCE_SECONDS)
        self.addCleanup(client.close)
        return client

    def publish(self, count: int) -> None:
        sender = self.connect()
        for number in range(count):
            self.assertEqual(sender.publish("images", bytes([number]) + IMAGE), 0)

    def call(self, method: str, path: str, body: bytes | None = None) -> harness.Response:
        """Repeats a request that has waited too long for its turn."""
        def attempt() -> harness.Response | None:
            try:
                response: harness.Response = self.node.api(
                    method, path, body, headers={"Content-Type": "application/json"})
            except ConnectionError:
                return None
            return None if response.status == 503 else response
        served: harness.Response = wait_until(attempt, "the request is served")
        self.assertEqual(served.status, 200)
        return served

    def assert_within_limit(self) -> None:
        self.assertLess(peak_mib(self.node), LIMIT_MIB)

    def test_each_member_of_a_group_is_leased_an_image(self) -> None:
        self.assertEqual(self.node.api("PUT", "/groups/g", {"filter": "images"}).status, 201)
        members = [self.connect(f"member-{number}") for number in range(CLIENTS)]
        for member in members:
            self.assertEqual(member.subscribe("$share/g/images"), 1)
        self.publish(CLIENTS)
        numbers: list[int] = []
        deadline = time.monotonic() + PATIENCE_SECONDS

        def work(index: int) -> None:
            while len(numbers) < CLIENTS and time.monotonic() < deadline:
                try:
                    payload = members[index].receive(1).payload
                except TimeoutError:
                    continue
                numbers.append(payload[0] if payload[1:] == IMAGE else -1)

        for_all_clients(work)
        self.assertEqual(sorted(numbers), list(range(CLIENTS)))
        self.assert_within_limit()

    def test_clean_and_persistent_readers_follow_a_stream(self) -> None:
        self.assertEqual(self.node.api("PUT", "/streams/s", {"topics": ["images"]}).status, 201)
        readers = [self.connect(f"reader-{number}", clean=number % 2 == 0) for number in range(CLIENTS)]
        for reader in readers:
            self.assertEqual(reader.subscribe("$replay/s/earliest/+/#"), 1)
        self.publish(2)

        def read(index: int) -> None:
            for number in range(2):
                self.assertTrue(readers[index].receive().payload == bytes([number]) + IMAGE)

        for_all_clients(read)
        self.assert_within_limit()

    def test_persistent_sessions_publish_with_qos_2(self) -> None:
        with self.connect("backend", clean=False) as backend:
            self.assertEqual(backend.subscribe("images"), 1)
        cameras = [self.connect(f"camera-{number}", clean=False) for number in range(CLIENTS)]
        for_all_clients(lambda index: self.assertEqual(cameras[index].publish("images", IMAGE, qos=2), 0))
        backend = self.connect("backend", clean=False)
        for _ in cameras:
            self.assertTrue(backend.receive().payload == IMAGE)
        self.assert_within_limit()

    def test_http_clients_publish_and_read_a_retained_image(self) -> None:
        text = base64.b64encode(IMAGE).decode()
        body = json.dumps({"topic": "images", "retain": True, "payloadBase64": text}).encode()
        uploaded = threading.Barrier(CLIENTS, timeout=PATIENCE_SECONDS)

        def transfer(_: int) -> None:
            self.call("POST", "/publish", body)
            uploaded.wait()
            self.assertTrue(self.call("GET", "/retained/images").json["payloadBase64"] == text)

        for_all_clients(transfer)
        self.assert_within_limit()
