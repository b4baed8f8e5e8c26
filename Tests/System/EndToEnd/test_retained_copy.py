"""`apus ctl retained copy` from a real mosquitto, and from another node."""

import contextlib
import json
import socketserver
import threading
import unittest

import destinations
import harness
import mqtt_client as mqtt

needs_mosquitto = unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)


class ShortQueueBroker(socketserver.StreamRequestHandler):
    """Speaks only MQTT 3.1.1, and has 150 retained QoS 1 messages. With that QoS, a subscription gets at most ten."""

    def send(self, first, body=b""):
        self.wfile.write(bytes([first, len(body)]) + body)

    def handle(self):
        while header := self.rfile.read(2):
            kind, body = header[0] >> 4, self.rfile.read(header[1])
            if kind == mqtt.CONNECT:
                self.send(0x20, bytes([0, body[6] != 4]))
            elif kind == mqtt.PINGREQ:
                self.send(0xD0)
            elif kind == mqtt.SUBSCRIBE:
                wanted, qos = body[4:-1].decode(), min(body[-1], 1)
                self.send(0x90, body[:2] + bytes([qos]))
                for number in [n for n in range(1, 151) if wanted in ("#", str(n))][:10 if qos else None]:
                    self.send(0x31 | qos << 1, mqtt.prefixed(str(number)) + bytes([0, number]) * qos + b"on")


class CopyTests(harness.ClusterTest):
    def mosquitto(self, count, *options):
        """A mosquitto with its default limits, and `count` retained QoS 1 messages."""
        old = self.enterContext(contextlib.closing(
            destinations.Mosquitto("max_queued_messages 1000", "sys_interval 1", *options)))
        old.start()
        with old.connect() as client:
            for number in range(count):
                client.publish(f"device/{number}", str(number), retain=True)
        return old

    def copy(self, address, tenant, *arguments, code=0):
        done = self.node.ctl("retained", "copy", "--from", address, "--tenant", tenant, *arguments)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def stored(self, tenant):
        lines = self.node.ctl("retained", "export", "--tenant", tenant).stdout.splitlines()
        return {one.pop("topic"): one for one in map(json.loads, lines)}

    @needs_mosquitto
    def test_all_messages_of_a_default_mosquitto_are_copied_and_verified(self):
        old = self.mosquitto(3000)
        with old.connect() as client:
            client.publish("zero", "0", qos=0, retain=True)
            client.publish("two", b"\xff", qos=2, retain=True, content_type="raw", message_expiry=86400)
        self.assertIn("Verified: all 3002", self.copy(old.address, "all").stdout)
        stored = self.stored("all")
        del stored["two"]["expiresAt"]
        self.assertEqual(stored.pop("two"), {"qos": 2, "payloadBase64": "/w==", "contentType": "raw"})
        self.assertEqual(stored.pop("zero"), {"qos": 0, "payload": "0"})
        self.assertEqual(stored, {f"device/{n}": {"qos": 1, "payload": str(n)} for n in range(3000)})

    def test_messages_that_a_full_queue_drops_are_read_again_with_their_qos(self):
        old = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), ShortQueueBroker))
        threading.Thread(target=old.serve_forever, daemon=True).start()
        self.addCleanup(old.shutdown)
        self.copy("%s:%d" % old.server_address, "dropped", "--expect", 150)
        self.assertEqual({one["qos"] for one in self.stored("dropped").values()}, {1})

    @needs_mosquitto
    def test_withheld_messages_fail_the_copy(self):
        rules = self.cluster.write("acl", "topic write #\ntopic read device/1\ntopic read $SYS/#\n")
        done = self.copy(self.mosquitto(30, f"acl_file {rules}").address, "part", code=1)
        self.assertIn("sent 1 messages, but it counts 30", done.stderr)

    def test_a_copy_over_tls_is_verified_only_by_a_count(self):
        cluster = self.enterContext(harness.Cluster())
        files = cluster.certificate()
        old = cluster.start(1, {
            "listeners.tls.address": "127.0.0.1:0", "listeners.tls.certificates": files.chain,
            "listeners.tls.keys": files.key, "authentication.order": "store", "sysTopicsInterval": "0s"})[0]
        password = cluster.write("password", old.ctl("users", "generate", "reader").stdout)
        old.ctl("publish", "a", "1", "--retain")
        source, trust = ["mqtts://" + old.listeners["tls"], "tls"], ["--from-ca-file", files.chain]
        login = ["--user", "reader", "--password-file", password]
        self.assertIn("with TLS", self.copy(*source, *login, code=1).stderr)
        self.assertIn("refused the login", self.copy(*source, *trust, code=1).stderr)
        self.assertIn("cannot verify", self.copy(*source, *trust, *login, code=3).stderr)
        self.assertEqual(list(self.stored("tls")), ["a"])
        self.assertTrue(json.loads(self.copy(*source, *trust, *login, "--expect", 1, "--json").stdout)["verified"])

    def test_a_wrong_address_or_filter_copies_nothing(self):
        closed = self.enterContext(contextlib.closing(destinations.Port()))
        self.assertIn("nothing was copied", self.copy(closed.address, "none", code=2).stderr)
        self.assertIn("not a topic filter", self.copy(closed.address, "none", "$share/g/#", code=1).stderr)
        self.assertNotIn("secret", self.copy("mqtt://ann:secret@" + closed.address, "none", code=64).stderr)
