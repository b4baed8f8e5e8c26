"""Many calls of POST /request at once. test_backends.py has the single request."""

import http.client
import json
import os
import resource
import socket
import unittest

import harness
from harness import PATIENCE_SECONDS, wait_until
from mqtt_client import Message

# The commands of one round have arrived before the next round is sent.
ROUND = 500


class RequestTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())

    def device(self, node, **options):
        device = node.connect(timeout=PATIENCE_SECONDS, **options)
        self.addCleanup(device.close)
        self.assertEqual(device.subscribe("ask/#"), 1)
        return device

    def ask(self, node, number=0, key="", connection=None, **fields):
        """Returns the socket, without waiting for the response."""
        if not connection:
            host, port = node.listeners["http"].rsplit(":", 1)
            connection = self.enterContext(socket.create_connection((host, int(port)), 2 * PATIENCE_SECONDS))
        body = json.dumps({"topic": f"ask/{number}", "timeoutSeconds": 60} | fields)
        login = f"X-API-Key: {key}\r\n" if key else ""
        connection.sendall(
            "POST /api/v1/request HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            f"{login}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        return connection

    def response(self, connection):
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            return response.status, json.loads(response.read())

    def answer(self, device, commands):
        """Replies with the topic of each command."""
        replies = [Message(command.properties["response_topic"], command.topic, 1, False,
                           {"correlation_data": command.properties["correlation_data"]}) for command in commands]
        for start in range(0, len(replies), 100):
            self.assertEqual(set(device.publish_all(replies[start:start + 100])), {0})

    def assert_answered(self, connections):
        for number, connection in enumerate(connections):
            status, body = self.response(connection)
            self.assertEqual((status, body.get("payload")), (200, f"ask/{number}"), body)


class ManyRequestTests(RequestTest):
    def test_ten_thousand_requests_wait_while_their_tenant_uses_the_api(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if most < 18_000:
            self.skipTest("raise ulimit -Hn to 18000")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        node, = self.cluster.start(1, {"limits.loopLag": "60s"})
        key = node.api("POST", "/keys", {"name": "backend", "role": "operator", "tenant": "default"}).json["key"]
        device, connections, commands = self.device(node), [], []
        for start in range(0, 10_000, ROUND):
            connections += [self.ask(node, number, key) for number in range(start, start + ROUND)]
            commands += [device.receive() for _ in range(ROUND)]
        self.assertEqual(node.api("POST", "/publish", {"topic": "alarm", "qos": 1}, key=key).status, 200)
        self.assertEqual(node.api("GET", "/sessions", key=key).status, 200)
        self.assertEqual(node.api("GET", "/sinks").status, 200)
        self.assertLess(len(os.listdir(f"/proc/{node.process.pid}/task")), 100)
        self.answer(device, commands)
        self.assert_answered(connections)


class ReplyTests(RequestTest):
    def test_each_caller_gets_its_own_reply_through_any_node(self):
        rules = self.cluster.write("rules", "default deny\nallow subscribe ask/#\nallow publish replies/+\n"
                                            "allow publish back/+\n")
        store, front = self.cluster.start_with_front({"authorisation.file": rules})
        device, connections = self.device(front), [None] * 300
        for named in (lambda _: None, lambda number: f"back/{number}", lambda _: "back/all"):
            connections = [self.ask((store, front)[number % 2], number, connection=old, responseTopic=named(number))
                           for number, old in enumerate(connections)]
            self.answer(device, [device.receive() for _ in connections][::-1])
            self.assert_answered(connections)

    def test_mounted_devices_reply_below_their_prefixes(self):
        rules = self.cluster.write("rules", "default deny\nallow subscribe #\nallow publish replies/+ user=plain\n"
                                            "allow publish site/%u/# user=deep\nallow publish site/# user=wide\n")
        store, front = self.cluster.start_with_front(
            {"authorisation.file": rules, "tenantDefaults.MountPoints": "site/%u/ user=deep,site/ user=wide"})
        for user, prefix, topic in [("deep", "site/deep/", "cmd"), ("wide", "site/", "a/cmd"),
                                    ("plain", "", "site/b/cmd")]:
            device = self.enterContext(front.connect(user=user, timeout=PATIENCE_SECONDS))
            device.subscribe(topic)
            for node in (store, front):
                connection = self.ask(node, topic=prefix + topic)
                command = device.receive()
                self.answer(device, [command])
                status, body = self.response(connection)
                self.assertEqual((status, body.get("payload"), body.get("topic")),
                                 (200, topic, prefix + command.properties["response_topic"]), body)

    def test_a_mounted_device_cannot_answer_a_request_outside_its_prefix(self):
        node, = self.cluster.start(1, {"tenantDefaults.MountPoints": "site/%u/ user=old-*"})
        asked, other = self.device(node, user="old-1"), self.device(node, user="old-2")
        watcher = self.enterContext(node.connect())
        watcher.subscribe("#")
        connection = self.ask(node, topic="site/old-1/ask/0")
        command = asked.receive()
        topic = command.properties["response_topic"]
        other.subscribe("replies/#")
        other.publish(topic, "wrong", correlation_data=command.properties["correlation_data"])
        self.answer(asked, [command])
        self.assert_answered([connection])
        self.assertCountEqual([watcher.receive().topic for _ in range(3)],
                              ["site/old-1/ask/0", f"site/old-2/{topic}", f"site/old-1/{topic}"])
        self.assertEqual([message.payload for message in other.pending()], [b"wrong"])

    def test_no_other_tenant_or_request_can_answer(self):
        node, = self.cluster.start()
        device, connections, commands = self.device(node), [], []
        for number in range(2):
            connections.append(self.ask(node, number))
            commands.append(device.receive())
        first, second = (command.properties for command in commands)
        device.publish(second["response_topic"], "wrong", correlation_data=first["correlation_data"])
        node.api("POST", "/publish", {"tenant": "other", "topic": first["response_topic"], "qos": 1})
        for command in commands:
            device.publish(command.properties["response_topic"], command.topic)
        self.assert_answered(connections)

    def test_a_named_topic_has_no_earlier_replies_and_is_unsubscribed(self):
        node, = self.cluster.start()
        device = self.device(node, version=4)
        for number in range(20):
            connection = self.ask(node, responseTopic="back")
            device.receive()
            device.publish("back", str(number))
            device.publish("back", "repeated")
            self.assertEqual(self.response(connection)[1]["payload"], str(number))
        device5 = self.device(node)
        wait_until(lambda: device5.publish("back") == 16, "the topic has no route")

    def test_the_oldest_callers_that_have_closed_their_side_are_given_up(self):
        node, = self.cluster.start()
        device, connections, commands = self.device(node), [], []
        for number in range(65):
            connections.append(self.ask(node, number))
            connections[-1].shutdown(socket.SHUT_WR)
            commands.append(device.receive())
        status, body = self.response(connections[0])
        self.assertEqual((status, "closed its side" in body["detail"]), (504, True), body)
        self.answer(device, commands[1:])
        self.assertEqual({self.response(connection)[0] for connection in connections[1:]}, {200})

    def test_a_node_that_stops_responds_to_its_requests(self):
        node, = self.cluster.start()
        device, connections = self.device(node, clean=False, client_id="device"), []
        for number in range(100):
            connections.append(self.ask(node, number))
            device.receive()
        device.close()
        node.stop()
        self.assertEqual(node.process.returncode, 0)
        self.assertEqual({self.response(connection)[0] for connection in connections}, {504})
