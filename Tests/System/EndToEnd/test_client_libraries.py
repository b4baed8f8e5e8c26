"""What today's client libraries do that the standards allow, or that mosquitto forgives."""

import http.client
import json
import socket
import struct

import harness
from mqtt_client import (
    PUBCOMP,
    PUBLISH,
    PUBREC,
    PUBREL,
    SUBACK,
    SUBSCRIBE,
    UNSUBACK,
    UNSUBSCRIBE,
    encode_properties,
    prefixed,
)

OFFER = "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAEAAEAA\r\n"


class RestartedPublisherTests(harness.ClusterTest):
    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1]
        self.backend = self.connect(self.node)
        self.backend.subscribe(self.name + "/#", 2)

    def publisher(self):
        return self.connect(self.node, self.name, clean=False)

    def offer(self, client, topic, payload, **properties):
        """Publishes with the packet ID 1, up to PUBREC."""
        topic = topic and f"{self.name}/{topic}"
        client.send(PUBLISH, prefixed(topic) + b"\0\1" + encode_properties(properties) + payload, 4)
        self.assertLess((client.expect(PUBREC).rest + b"\0")[2], 128)

    def release(self, client):
        client.send(PUBREL, b"\0\1", 2)
        self.assertEqual(client.expect(PUBCOMP).rest, b"\0\1")

    def assert_received(self, *payloads):
        self.publisher().publish(self.name + "/end", b"end", qos=2)
        self.assertEqual([self.backend.receive().payload for _ in range(len(payloads) + 1)], [*payloads, b"end"])

    def test_another_topic_or_payload_with_an_unreleased_id_is_a_new_message(self):
        for topic, payload in [("a", b"1"), ("a", b"2"), ("b", b"2")]:
            self.offer(self.publisher(), topic, payload)
        self.assert_received(b"1", b"2", b"2")

    def test_a_repeat_without_dup_with_an_alias_or_a_lower_expiry_is_delivered_once(self):
        self.offer(self.publisher(), "a", b"1", message_expiry=600)
        self.offer(self.publisher(), "a", b"1", message_expiry=590)
        client = self.publisher()
        client.publish(self.name + "/a", b"alias", qos=0, topic_alias=1)
        self.offer(client, "", b"1", topic_alias=1)
        self.release(client)
        self.assert_received(b"1", b"alias")

    def test_a_repeated_pubrel_succeeds(self):
        client = self.publisher()
        self.offer(client, "a", b"1")
        self.release(client)
        self.release(self.publisher())
        self.assert_received(b"1")


class ManyFiltersTests(harness.ClusterTest):
    def test_one_packet_restores_and_removes_all_subscriptions(self):
        # The first filter is repeated in another command of the inbox, and the last exceeds the quota.
        filters = [f"devices/{number}" for number in range(10_000)] + ["devices/0", "surplus"]
        for is_clean in (True, False):
            client = self.connect(self.node, "backend", clean=is_clean, timeout=harness.PATIENCE_SECONDS)
            client.send(SUBSCRIBE, b"\0\1\0" + b"".join(prefixed(one) + b"\1" for one in filters), 2)
            self.assertEqual(client.expect(SUBACK).rest[3:], b"\1" * 10_001 + b"\x97")
            client.publish("devices/9999", b"x")
            self.assertEqual(client.receive().payload, b"x")
            client.send(UNSUBSCRIBE, b"\0\2\0" + b"".join(prefixed(one) for one in filters[:10_000]), 2)
            self.assertEqual(client.expect(UNSUBACK).rest[3:], struct.pack("10000x"))
            client.disconnect()


class HTTPClientTests(harness.ClusterTest):
    def setUp(self):
        host, port = self.node.listeners["http"].rsplit(":", 1)
        self.link = self.enterContext(socket.create_connection((host, int(port)), harness.PATIENCE_SECONDS))
        self.input = self.enterContext(self.link.makefile("rb"))
        self.reader = self.connect(self.node)
        self.reader.subscribe("t")

    def publish(self, payload, headers=OFFER, is_chunked=False, version="1.1"):
        """Returns the head and the body of a request."""
        body = json.dumps({"topic": "t", "qos": 1, "payload": payload})
        headers += "Transfer-Encoding: chunked" if is_chunked else f"Content-Length: {len(body)}"
        head = f"POST /api/v1/publish HTTP/{version}\r\nHost: localhost\r\nContent-Type: application/json\r\n{headers}"
        return head + "\r\n\r\n", f"{len(body):x}\r\n{body}\r\n0\r\n\r\n" if is_chunked else body

    def send(self, *parts):
        self.link.sendall("".join(parts).encode())

    def status(self, has_body=True):
        code = int(self.input.readline().split()[1])
        headers = http.client.parse_headers(self.input)
        self.input.read(int(headers.get("content-length", 0)) if has_body else 0)
        return code

    def assert_published(self, *payloads):
        self.assertEqual([self.reader.receive().payload.decode() for _ in payloads], list(payloads))

    def test_every_request_of_a_connection_may_offer_an_upgrade(self):
        for payload in "abc":
            self.send(*self.publish(payload, is_chunked=payload == "b"))
            self.assertEqual(self.status(), 200)
            for method, path in [("GET", "/readyz"), ("HEAD", "/metrics"), ("HEAD", "/healthz")]:
                self.send(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\n{OFFER}\r\n")
                self.assertEqual(self.status(has_body=method == "GET"), 200)
        self.assert_published(*"abc")

    def test_requests_with_offers_may_be_pipelined(self):
        self.send(*self.publish("a"), *self.publish("b", "Upgrade: h2c\r\n"), *self.publish("c", is_chunked=True),
                  *self.publish("d", ""))
        self.assertEqual([self.status() for _ in "abcd"], [200] * 4)
        self.assert_published(*"abcd")

    def test_an_empty_offer_is_none(self):
        head, body = self.publish("b", "")
        self.send(*self.publish("a", "Connection: upgrade\r\nUpgrade:\r\n"), head[:20])
        self.assertEqual(self.status(), 200)
        self.send(head[20:], body)
        self.assertEqual(self.status(), 200)
        self.assert_published(*"ab")

    def test_a_client_may_wait_for_100_continue(self):
        for payload in "ab":
            head, body = self.publish(payload, OFFER + "Expect: 100-continue\r\n", is_chunked=payload == "b")
            self.send(head)
            self.assertEqual(self.status(), 100)
            self.send(body)
            self.assertEqual(self.status(), 200)
        self.assert_published(*"ab")

    def test_http_1_0_ends_the_connection_unless_it_is_kept_alive(self):
        self.send(*self.publish("a", "Connection: keep-alive\r\n", version="1.0"))
        self.assertEqual(self.status(), 200)
        self.send(*self.publish("b", version="1.0"))
        self.assertEqual((self.status(), self.input.read()), (200, b""))
        self.assert_published(*"ab")
