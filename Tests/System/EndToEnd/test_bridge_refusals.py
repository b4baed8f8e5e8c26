"""Bridges to a mosquitto that refuses messages, and over a link that keeps breaking."""

import contextlib
import random
import select
import socket
import socketserver
import threading
import time
import unittest

import destinations
from destinations import Mosquitto, running
from harness import wait_until
from mqtt_client import PUBACK, PUBLISH, Message, packet, prefixed
from relays import Relay, mqtt_packets
from test_connectors import NUMBERS, ConnectorTest

COUNT = 10_000
SCATTERED, ADJACENT = range(99, COUNT, 100), range(5_000, 5_100)
SIZE_LIMIT, OVERSIZED = "max_packet_size 300", "x" * 400


class BreakingLink(socketserver.ThreadingTCPServer):
    """A proxy that ends each connection after a random number of the client's bytes."""

    daemon_threads = True

    def __init__(self, remote):
        super().__init__(("127.0.0.1", 0), None)
        self.remote, self.random, self.breaks = remote, random.Random(1), 0
        self.address = f"127.0.0.1:{self.server_address[1]}"

    def start(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def finish_request(self, client, _):
        left = self.random.randrange(2_000)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.remote.port)) as broker:
            while True:
                source = select.select([broker, client], [], [])[0][0]
                data = source.recv(256)
                left -= len(data) if source is client else 0
                if not data or left < 0:
                    break
                (broker if source is client else client).sendall(data)
        self.breaks += 1


class ClosingLink(BreakingLink):
    """A proxy that ends each connection at its first PUBLISH, for some seconds after the first."""

    def __init__(self, remote, seconds):
        super().__init__(remote)
        self.seconds, self.end = seconds, None

    def finish_request(self, client, _):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.remote.port)) as broker:
            while data := (source := select.select([broker, client], [], [])[0][0]).recv(65_536):
                if source is client and data[0] >> 4 == 3:
                    self.end = self.end or time.monotonic() + self.seconds
                    if time.monotonic() < self.end:
                        # As over a long distance.
                        return time.sleep(0.05)
                (broker if source is client else client).sendall(data)


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class BridgeRefusalTests(ConnectorTest):
    def check(self, remote, mqtt, count, refused=(), bad=None, **definition):
        """A close can lose acknowledgements, so only the first copies must be in order."""
        reader = self.subscriber(remote)
        self.create(mqtt={"address": remote.address} | mqtt, **definition)
        messages = [Message(*(bad if number in refused else (f"t/{number % 7}", str(number))), 1, False, {})
                    for number in range(count)]
        for start in range(0, count, 100):
            self.assertEqual(set(self.client.publish_all(messages[start:start + 100])), {0})
        newest = -1
        for number in range(count):
            if number not in refused:
                while (arrived := int(reader.receive().payload)) <= newest:
                    pass
                self.assertEqual(arrived, number)
                newest = number
        self.expect(backlog=0, deadLetters=len(refused), dropped=0)

    def check_oversized(self, refused):
        remote = running(self, Mosquitto(SIZE_LIMIT))
        self.check(remote, {"version": "3.1.1"}, COUNT, refused, ("t/1", OVERSIZED), outageMaxAge="2s")

    def check_denied(self, refused):
        """With this limit, mosquitto 2.0.11 closes the connection after its PUBACK with 0x87."""
        rules = self.cluster.write("acl", "topic deny t/denied\ntopic readwrite #\n")
        remote = running(self, Mosquitto("max_queued_messages 0", f"acl_file {rules}"))
        self.check(remote, {"version": "5"}, COUNT, refused, ("t/denied", "x"), outageMaxAge="2s")

    def test_scattered_refusals_become_letters_with_mqtt_311(self):
        self.check_oversized(SCATTERED)

    def test_adjacent_refusals_become_letters_with_mqtt_311(self):
        self.check_oversized(ADJACENT)

    def test_scattered_refusals_become_letters_with_mqtt_5(self):
        self.check_denied(SCATTERED)

    def test_adjacent_refusals_become_letters_with_mqtt_5(self):
        self.check_denied(ADJACENT)

    def check_breaking_link(self, version):
        remote = running(self, Mosquitto())
        link = running(self, BreakingLink(remote))
        self.check(remote, {"address": link.address, "version": version, "clientID": "bridge"}, 2_000)
        self.assertGreater(link.breaks, 10)

    def test_a_breaking_link_makes_no_letter_with_mqtt_311(self):
        self.check_breaking_link("3.1.1")

    def test_a_breaking_link_makes_no_letter_with_mqtt_5(self):
        self.check_breaking_link("5")

    def test_a_broker_that_closes_at_every_message_for_a_while_makes_no_letter(self):
        remote = running(self, Mosquitto())
        reader, link = self.subscriber(remote), running(self, ClosingLink(remote, 3))
        self.create(mqtt={"address": link.address, "version": "3.1.1"})
        self.publish(*NUMBERS)
        self.expect(backlog=0, deadLetters=0, delivered=len(NUMBERS))
        self.assert_receives(reader, *NUMBERS)

    def test_a_held_message_does_not_block_a_change_of_source(self):
        remote = running(self, Mosquitto(SIZE_LIMIT))
        reader, mqtt = self.subscriber(remote, "s/#"), {"address": remote.address, "version": "3.1.1"}
        self.assertEqual(self.node.api("PUT", "/streams/history", {"topics": ["s/#"]}).status, 201)
        self.create(topics=["s/#"], mqtt=mqtt)
        self.publish(OVERSIZED, topic="s/camera")
        self.expect("in response to this message", state="blocked")
        changed = {"topics": ["s/#"], "mqtt": mqtt, "from": {"stream": "history", "start": "latest"}}
        self.assertEqual(self.node.api("PUT", self.path, changed).status, 200)
        self.publish(*NUMBERS, topic="s/1")
        wait_until(lambda: self.node.api("GET", self.path).json["deadLetters"], seconds=120)
        self.expect(backlog=0, deadLetters=1, dropped=0)
        self.assert_receives(reader, *NUMBERS)

    def test_a_refused_retained_message_is_not_queued_again(self):
        remote = running(self, Mosquitto(SIZE_LIMIT))
        reader = self.subscriber(remote, "r/#")
        self.assertLess(self.client.publish("r/list", OVERSIZED, retain=True), 128)
        self.create(topics=["r/#"], outageMaxAge="2s",
                    mqtt={"address": remote.address, "version": "3.1.1", "resendRetained": True})
        self.expect("in response to this message", state="blocked")
        self.publish(*NUMBERS, topic="r/1")
        self.assert_receives(reader, *NUMBERS)
        self.expect(backlog=0, deadLetters=1, dropped=0)


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class LatePubackTests(ConnectorTest):
    def setUp(self):
        super().setUp()
        self.remote = running(self, Mosquitto())
        self.relay = running(self, Relay(self.remote.port, mqtt_packets))

    def test_messages_with_qos_0_that_arrive_meanwhile_are_published(self):
        device = self.subscriber(self.node, "prices")
        self.create(mqtt={"address": self.relay.address, "timeout": "2s", "inbound": {"topics": ["prices"]}})
        backend = self.subscriber(self.remote)

        def download(data, _):
            if data[0] >> 4 != PUBACK:
                return data
            self.relay.download = lambda data, _: data
            return b"".join(packet(PUBLISH, prefixed("prices") + b"\0" + text.encode(), 0) for text in NUMBERS)

        self.relay.download = download
        self.publish("reading")
        self.assert_receives(backend, "reading", "reading")
        self.assert_receives(device, *NUMBERS)
        self.expect(backlog=0, dropped=0)

    def test_the_state_message_counts_against_receive_maximum(self):
        in_flight, peaks = set(), []

        def upload(data, _):
            if data[0] >> 4 == PUBLISH:
                in_flight.add(data[4 + data[3]:][:2])
                peaks.append(len(in_flight))
            return data

        def download(data, _):
            if data[0] >> 4 == PUBACK:
                time.sleep(1 if len(peaks) == 1 else 0)
                in_flight.discard(data[2:4])
            return data

        self.relay.upload, self.relay.download = upload, download
        for most in (1, 2):
            peaks.clear()
            self.create(mqtt={"address": self.relay.address, "version": "3.1.1", "receiveMaximum": most,
                              "remoteStateTopic": "state"})
            self.publish(*NUMBERS[:4])
            self.expect(backlog=0, delivered=4)
            self.assertLessEqual(max(peaks), most)
            self.node.api("DELETE", self.path + "?purge=true")
