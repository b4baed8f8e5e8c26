"""`apus migrate mosquitto`, on the files of a real mosquitto. RETAINED and SESSIONS set the size of the fleet."""

import itertools
import json
import os
import random
import struct
import time
import unittest

import certificates
import destinations
import harness
from migration import HASH, PLUGINS, SALT, MigrationTest, passwords
from mqtt_client import PUBCOMP, PUBLISH, PUBREC, PUBREL, prefixed

RETAINED, SESSIONS = int(os.environ.get("RETAINED", 3000)), int(os.environ.get("SESSIONS", 30))


def payloads(client, count):
    return [client.receive().payload for _ in range(count)]


class DataTests(MigrationTest):
    def device(self, number):
        return self.connect(f"d{number}", f"site/d{number}", clean=False, version=4 + number % 2, session_expiry=86400)

    def test_a_fleet_finds_its_sessions_and_gets_every_message_in_order(self):
        remote, devices = self.closing(destinations.Mosquitto("password_file passwd")), range(SESSIONS)
        (remote.directory / "passwd").write_text(passwords("edge"))
        self.write("passwd", passwords("site/app", *(f"site/d{number}" for number in devices)))
        self.write("acl", "pattern read to/%c/#\npattern read all\nuser site/app\ntopic #\n")
        self.write("conf.d/bridge.conf", f"connection cloud\naddress {remote.address}\nremote_username edge\n"
                   'remote_password secret\ntopic up/# out 1 "" edge/\ntopic down/# in 1\n')
        self.configure("password_file passwd", "acl_file acl", "include_dir conf.d", "max_queued_messages 5000")
        remote.start()
        self.old.start()
        app = self.connect("app", "site/app", clean=False)
        app.subscribe("down/#")
        with self.connect("cloud", port=remote, clean=False) as cloud:
            cloud.subscribe("edge/#")
            harness.wait_until(lambda: cloud.publish("down/a", "first") == 0, "the bridge subscribes")
            self.assertEqual(payloads(app, 1), [b"first"])
            # This follows the bridge's PUBACK. Without that, the remote broker would send its message again.
            app.publish("up/a", "acknowledged", qos=0)
            self.assertEqual(cloud.receive().payload, b"acknowledged")
        remote.stop()
        for number in devices:
            with self.device(number) as device:
                self.assertEqual([device.subscribe(f"to/d{number}/#", 2), device.subscribe("all")], [2, 1])
        for number in range(RETAINED):
            app.publish(f"state/{number}", str(number), retain=True)
        queues = {number: [] for number in devices}
        for step in range(20):
            shared = b"%d" % step * (2000 if step % 4 else 1)
            app.publish("all", shared)
            for number, queue in queues.items():
                own = [b"%d.%d" % (step, part) for part in range(100 if number == 0 else 1)]
                queue += [shared, *own]
                for payload in own:
                    app.publish(f"to/d{number}/x", payload, qos=1 + step % 2)
        for number in range(500):
            app.publish("up/a", str(number))
        self.old.stop()
        remote.start()
        self.connect(port=remote).publish("down/a", "during the move")

        report = self.migrate()
        for line in (f"users: {SESSIONS + 1}", f"retained messages: {RETAINED}", f"sessions: {SESSIONS + 1}",
                     f"queued messages: {sum(map(len, queues.values()))}", "messages for bridges: 500"):
            self.assertIn(f"  {line}\n", report)
        self.assertNotIn("Not carried over", report)
        self.assertIn("apus ctl cluster resume", report)
        self.assertEqual(self.node.api("GET", "/cluster/nodes").json["pausedByRestore"], ["sink cloud"])
        self.assertEqual(self.node.api("POST", "/cluster/resume").status, 204)
        app = self.connect("app", "site/app", clean=False)
        self.assertEqual(payloads(app, 1), [b"during the move"])
        app.publish("all", "after"), app.publish("up/a", "500")
        cloud = self.connect("cloud", port=remote, clean=False)
        self.assertEqual(payloads(cloud, 501), [b"%d" % number for number in range(501)])
        self.node.restart()
        for number, queue in queues.items():
            with self.device(number) as device:
                self.assertTrue(device.session_present)
                self.assertEqual(payloads(device, len(queue) + 1), queue + [b"after"])
                self.assertEqual(device.pending(), [])
        reader = self.connect("reader", "site/app")
        reader.subscribe("state/#")
        found = {reader.receive()[:4] for _ in range(RETAINED)}
        self.assertEqual(found, {(f"state/{number}", b"%d" % number, 1, True) for number in range(RETAINED)})
        self.assertEqual(self.device(1).publish("all"), 0x87)
        self.assertNotIn(0, [self.connect().code, self.connect("", "site/app", password="wrong").code])
        self.assertEqual(self.node.api("GET", "/sessions", key=None).status, 401)
        self.node.stop()
        self.assertEqual(harness.apus("fsck", "--data", self.node.data).returncode, 0)

    def test_properties_and_subscription_options_are_kept(self):
        self.configure("allow_anonymous true", "queue_qos0_messages true")
        self.old.start()
        properties = {"content_type": "text/plain", "response_topic": "r", "correlation_data": b"\0\xff",
                      "payload_format": 1, "user_properties": [("a", "1"), ("a", "2")]}
        topics = ["/lead", "$app/é", "long/" + "x" * 2000]
        # mosquitto 2.0.11 saves a garbled user name for an anonymous session that follows this one.
        self.connect("named", "u", clean=False).disconnect()
        with self.connect("s", clean=False) as client:
            for topic in topics:
                client.subscribe(topic, 1 | 4 | 8, subscription_id=300)
        publisher = self.connect()
        for qos, topic in enumerate(topics):
            publisher.publish(topic, "x", qos, retain=True, message_expiry=50000, **properties)
        publisher.publish("brief", "x", retain=True, message_expiry=1)
        time.sleep(1)
        self.assertIn("expired retained messages left out: 1, such as 'brief'", self.migrate())
        client, other = self.connect("s", clean=False), self.connect()
        for qos, topic in enumerate(topics):
            other.subscribe(topic, subscription_id=300)
            for message in client.receive(), other.receive():
                self.assertIn(message.properties.pop("message_expiry"), range(1, 50001))
                self.assertEqual(message, (topic, b"x", min(qos, 1), True, properties | {"subscription_id": 300}))
        client.publish("/lead", "own"), other.publish("/lead", "new", retain=True)
        self.assertEqual(client.receive(), ("/lead", b"new", 1, True, {"subscription_id": 300}))

    def test_qos_2_in_flight_arrives_once(self):
        def frame(client):
            first, reader = client._read_frame(time.monotonic() + harness.PATIENCE_SECONDS)
            return first, reader.rest
        self.configure("allow_anonymous true")
        self.old.start()
        receiver, sender = (self.connect(name, clean=False, version=4) for name in "rs")
        receiver.subscribe("t", 2)
        for payload in "abcd":
            sender.publish("t", payload, 2)
        sent = [frame(receiver)[1] for _ in range(4)]
        ids = [body[3:5] for body in sent]
        for packet_id in ids[:2]:
            receiver.send(PUBREC, packet_id), frame(receiver)
        receiver.send(PUBCOMP, ids[0]), receiver.ping()
        unreleased = prefixed("t") + b"\0\x63e"
        sender.send(PUBLISH, unreleased, 4), sender.expect(PUBREC)
        self.migrate()
        receiver, sender = (self.connect(name, clean=False, version=4) for name in "rs")
        self.assertEqual([frame(receiver) for _ in range(3)], [(0x62, ids[1]), (0x3C, sent[2]), (0x3C, sent[3])])
        sender.send(PUBLISH, unreleased, 12), sender.expect(PUBREC)
        sender.send(PUBREL, b"\0\x63", 2), sender.expect(PUBCOMP)
        sender.publish("t", "f", 2)
        self.assertEqual(payloads(receiver, 2), [b"e", b"f"])

    def test_a_retained_message_of_a_revoked_user_stays_hidden(self):
        self.configure("allow_anonymous true", "acl_file acl")
        self.write("acl", "pattern #\n")
        self.old.start()
        for user in "good", "revoked":
            self.connect(user, user).publish(user, "x", retain=True)
        self.write("acl", "user good\ntopic #\n")
        self.assertRegex(self.migrate(), r"(?s)retained messages: 1\n.*deny their publisher.*: 1, such as 'revoked'")

    def test_a_node_that_joins_serves_the_sessions_within_the_rules(self):
        self.configure("allow_anonymous true", "acl_file acl")
        self.write("acl", "topic #\n")
        self.old.start()
        with self.connect("s", clean=False) as client:
            client.subscribe("#")
        for topic in "secret", "open":
            self.connect().publish(topic, topic)
        self.write("acl", "topic open\n")
        self.migrate()
        self.node.options["listeners.links"] = self.node.links
        self.node.restart()
        second = self.cluster.join({"listeners.tcp": "127.0.0.1:0", "authorisation.file": self.output / "acl",
                                    "authorisation.format": "mosquitto"})
        client = self.closing(second.connect("s", clean=False))
        self.connect().publish("open", "new")
        self.assertEqual(payloads(client, 2), [b"open", b"new"])

    def test_packets_keep_the_default_limit_and_the_report_names_it(self):
        self.configure("allow_anonymous true")
        self.assertRegex(self.migrate("--no-database"), "Check before.*\n.*above 8388608 bytes")
        self.assertNotIn("MaxUserPayloadBytes", self.node.config.read_text())

    def test_a_large_stored_message_raises_the_limit_for_packets(self):
        self.configure("allow_anonymous true")
        self.old.start()
        self.connect().publish("image", bytes(9_000_000), retain=True)
        self.assertRegex(self.migrate(), r"above 18000\d{3} bytes")
        reader = self.connect()
        reader.subscribe("image")
        self.assertEqual(len(reader.receive().payload), 9_000_000)

    def test_a_damaged_database_gets_an_error_and_leaves_nothing(self):
        self.configure("allow_anonymous true")
        self.assert_refused("mosquitto.db: is missing")
        self.old.start()
        self.connect().publish("topic", "x", retain=True)
        self.old.stop()
        path = self.old.directory / "mosquitto.db"
        good = path.read_bytes()
        for content, text in [
                (b"", "is empty"), (b"SQLite format 3\0", "is not a mosquitto database"), (good[:-3], "cut short"),
                (good + bytes(512), "unknown kind"), (good.replace(b"topic", b"to#ic"), "a topic is invalid"),
                (good[:19] + struct.pack("!I", 4) + good[23:], "has format 4"), (good[:-16], "--accept-loss")]:
            path.write_bytes(content)
            self.assert_refused(text)
        path.write_bytes(good[:39] + b"\0" + good[40:])
        self.assertRegex(self.run_command().stdout, "Check before.*\n.*is running or has crashed")
        self.assertIn("is not empty", self.run_command().stderr)

    def test_a_running_mosquitto_stops_the_migration_but_a_stale_pid_file_does_not(self):
        self.configure("allow_anonymous true", "pid_file pid", "log_dest none")
        self.old.start()
        # mosquitto listens before it handles signals, and would then exit without its database.
        self.old.connect().close()
        self.old.stop(), self.old.start()
        self.old.connect().close()
        self.assert_refused("give --accept-loss")
        self.old.stop()
        # The number may be free, belong to another program, or come from a container.
        for stale in self.old.process.pid, os.getpid(), 1, "":
            self.write("pid", f"{stale}\n")
            self.output = self.cluster.directory / f"new{stale}"
            done = self.run_command()
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn("names no mosquitto", done.stdout)


class AccessTests(MigrationTest):
    def test_slow_hashes_neither_delay_the_migration_nor_let_an_empty_password_in(self):
        slow = "".join(f"d{number}:$7$200000${SALT}${HASH}\n" for number in range(5000))
        self.write("passwd", slow + passwords("ann") + passwords("blank", password=""))
        self.configure("password_file passwd")
        self.assertIn("users: 5002", self.migrate("--no-database"))
        self.assertEqual([self.connect("", "blank", password=empty).code for empty in ("", None)], [0x86] * 2)
        self.assertEqual(self.connect("", "ann").code, 0)

    def test_each_listener_admits_whom_it_admitted(self):
        server, device = self.cluster.certificate(), certificates.issue(self.cluster, "device", "/CN=device/CN=app")
        local, other, mounted, mutual, both, web = (self.closing(destinations.Port()) for _ in range(6))
        tls = f"certfile {server.chain}\nkeyfile {server.key}\ncafile {device.chain}\nrequire_certificate true"
        self.write("passwd", passwords("app")), self.write("other", passwords("guest"))
        self.write("acl", "pattern %u/#\n")
        sections = {local: "allow_anonymous true", other: "password_file other",
                    mounted: "allow_anonymous true\nmount_point a",
                    mutual: tls + "\nuse_identity_as_username true\ntls_version tlsv1.3\nacl_file acl",
                    both: tls + "\npassword_file passwd", web: "protocol websockets\npassword_file passwd"}
        self.configure("per_listener_settings true", "password_file passwd", "acl_file acl", "memory_limit 5",
                       *(f"listener {port.port} localhost\n{text}" for port, text in sections.items()))
        self.assertRegex(self.migrate("--no-database"), f"\\AShut out.*\n.*port {mounted.port} .*mount_point.*\n\n"
                                                        "Carried over(?s:.*)memory_limit")
        self.assertEqual([port for port in sections if not port.is_open()], [mounted])
        admitted = [(user, port) for port in (self.old, other) for user in (None, "app", "guest")
                    if self.connect("", user, port).code == 0]
        self.assertEqual(admitted, [("app", self.old), ("guest", other)])
        self.assertEqual(self.connect(port=local).publish("$app/a"), 16)
        context = harness.trusting(server)
        self.assertRaises(OSError, self.connect, "", "app", mutual, tls=context)
        context.load_cert_chain(*device)
        client = self.connect(port=mutual, tls=context)
        self.assertEqual([client.publish("device/a"), client.publish("app/a")], [16, 0x87])
        self.assertEqual([self.connect("", user, both, tls=context).code == 0 for user in (None, "app")], [False, True])

    def test_a_name_as_client_id_protects_sessions_beside_an_open_listener(self):
        local = self.closing(destinations.Port())
        self.write("passwd", passwords("ann", "eve"))
        self.configure("per_listener_settings true", "password_file passwd", "use_username_as_clientid true",
                       f"listener {local.port} 127.0.0.1", "allow_anonymous true")
        self.old.start()
        sessions = [("ann", "ann", self.old), ("backend", None, local), ("script", "claimed", local)]
        for session in sessions:
            with self.connect(*session, clean=False) as client:
                client.subscribe("a")
        self.connect(port=local).publish("a", "queued")
        self.migrate()
        self.assertEqual([self.connect("ann", "eve").code, self.connect("ann", port=local).code], [0, 0x85])
        for session in sessions:
            self.assertEqual(payloads(self.connect(*session, clean=False), 1), [b"queued"])

    def test_a_name_as_client_id_protects_sessions_beside_a_listener_with_optional_passwords(self):
        local = self.closing(destinations.Port())
        self.write("passwd", passwords("ann", "eve"))
        self.configure("password_file passwd", "allow_anonymous true", "use_username_as_clientid true",
                       f"listener {local.port} 127.0.0.1")
        self.old.start()
        with self.connect("ann", "ann", clean=False) as client:
            client.subscribe("a")
        self.connect(port=local).publish("a", "queued")
        self.migrate()
        self.assertEqual([self.connect("ann", "eve", port).code for port in (self.old, local)], [0, 0x85])
        self.assertEqual(payloads(self.connect("ann", "ann", clean=False), 1), [b"queued"])

    def test_devices_with_one_fixed_client_id_find_their_sessions(self):
        users = [f"plug-{number}" for number in range(5)]
        self.write("passwd", passwords("app", *users))
        self.write("acl", "pattern read to/%c\nuser app\ntopic #\n")
        self.configure("password_file passwd", "acl_file acl", "use_username_as_clientid true")
        self.old.start()
        for user in users:
            with self.connect("plug", user, clean=False) as plug:
                plug.subscribe("to/+")
        app = self.connect("app", "app")
        for user in users:
            app.publish(f"to/{user}", user)
        self.assertNotIn("use_username_as_clientid", self.migrate())
        plugs = [self.connect("plug", user, clean=False) for user in users]
        self.assertEqual([payloads(plug, 1) for plug in plugs], [[user.encode()] for user in users])
        self.assertEqual([plug.is_connected() for plug in plugs], [True] * 5)

    def test_a_name_as_client_id_refuses_a_client_without_a_name(self):
        self.configure("allow_anonymous true", "use_username_as_clientid true")
        self.migrate("--no-database")
        self.assertEqual([self.connect("plug", user).code for user in (None, "ann")], [0x87, 0])

    def test_the_chain_comes_from_the_cafile_also_after_a_renewal(self):
        def renew(name):
            issuer = certificates.issue(self.cluster, name, "/CN=" + name, issuer=root)
            self.write("chain.pem", root.chain.read_text() + issuer.chain.read_text())
            return certificates.issue(self.cluster, "server", "/CN=server", "IP:127.0.0.1", issuer)

        def issuer():
            client = self.connect(tls=harness.trusting(root))
            return client.socket.getpeercert()["issuer"][0][0][1]
        root = certificates.issue(self.cluster, "root", "/CN=root")
        server = renew("first")
        self.configure("allow_anonymous true", f"certfile {server.chain}", f"keyfile {server.key}", "cafile chain.pem")
        self.migrate("--no-database")
        self.assertEqual(issuer(), "first")
        renew("second")
        self.assertEqual(self.node.ctl("node", "reload").returncode, 0)
        harness.wait_until(lambda: issuer() == "second", "the new chain is served")

    def test_what_may_restrict_access_is_never_skipped(self):
        self.write("acl", "pattern %c/#\n")
        self.write("pasted", "user\u00a0jo\u00a0ann\n")
        for lines, text in {
                "acl_file pasted": "pasted:1: has a no-break",
                "plugin /lib/go-auth.so": "conf:5: plugin may restrict access", "clientid_prefixes a": "may restrict",
                "acl-file acl": "did you mean 'acl_file'?", "acl_file absent": "--root", "psk_hint a": "no other",
                "allow_anonymous no": "invalid value",
                "certfile acl\nkeyfile acl": "Apus refuses", "certfile acl": "conf:5: certfile comes without"}.items():
            self.configure(lines)
            self.assert_refused(text, "--no-database", "--mosquitto-version", "2.0.11")
        self.configure()
        self.assert_refused("give --mosquitto-version", "--no-database")

    def test_without_a_listener_version_2_is_assumed(self):
        done = harness.apus("migrate", "mosquitto", self.cluster.write("bare.conf", "persistence false\n"),
                            "--output", self.output)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("2.0 is assumed", done.stdout)
        self.assertIn("127.0.0.1:1883", (self.output / "apus.yaml").read_text())

    def test_a_container_is_found_below_the_root(self):
        self.write("config/passwd", passwords("app"))
        self.configure("password_file /config/passwd", "allow_anonymous true", "max_queued_messages 0",
                       "max_queued_bytes 0", "max_packet_size 5000", "persistent_client_expiration 2d", "max_qos 1")
        self.migrate("--no-database", "--root", self.old.directory)
        self.assertEqual([self.connect("", user).code == 0 for user in (None, "app", "other")], [True, True, False])
        found = self.connect("a", clean=False, session_expiry=10 ** 6).properties
        self.assertLessEqual({"maximum_packet_size": 5000, "session_expiry": 172800, "maximum_qos": 1}.items(),
                             found.items())


@unittest.skipUnless(PLUGINS, destinations.REMEDY)
class DynamicSecurityTests(MigrationTest):
    TOPICS = ["a", "b", "a/a", "a/b", "b/a", "b/b", "a/a/b", "a/%u", "$x/a"]
    FILTERS = ["#", "a/#", "b/#", "+", "+/a", "a/+", "+/+/b", "$x/#", *TOPICS]
    KINDS = ["publishClientSend", "publishClientReceive", "subscribePattern"]

    def security(self, rng, users, defaults):
        def some(key, names, count):
            return [{key: name, "priority": rng.randrange(2)} for name in rng.sample(names, count)]
        names = [f"r{number}" for number in range(10)]
        roles = {name: [entry | {"acltype": kind, "allow": rng.random() < 0.65}
                        for kind in self.KINDS for entry in some("topic", self.FILTERS, 3)] for name in names}
        roles["all"] = [{"acltype": kind, "topic": topic, "allow": True}
                        for kind in self.KINDS for topic in ("#", "$x/#", "$end")]
        roles["end"] = [{"acltype": kind, "topic": "$end", "allow": True} for kind in self.KINDS]
        end = [{"rolename": "end", "priority": 9}]
        clients = {user: {"roles": some("rolename", names, 2) + end} for user in users}
        clients |= {"admin": {"roles": [{"rolename": "all"}]}, "off": {"disabled": True}, "tied": {"clientid": "t 1"}}
        return {
            "defaultACLAccess": dict(
                zip(["publishClientSend", "publishClientReceive", "subscribe"], defaults, strict=True)),
            "roles": [{"rolename": name, "acls": acls} for name, acls in roles.items()], "anonymousGroup": "g",
            "groups": [{"groupname": name, "roles": some("rolename", names, 2) + end,
                        "clients": some("username", users, 5)} for name in "hg"],
            "clients": [{"username": name, "password": HASH, "salt": SALT, "iterations": 101} | fields
                        for name, fields in clients.items()]}

    def permissions(self, users, filters):
        """What each user can publish, and can receive with all of the filters."""
        found, admin = set(), self.connect("admin", "admin")
        for user in users:
            with self.connect("probe", user) as client:
                found |= {(user, "send", topic) for topic in self.TOPICS if client.publish(topic) < 128}
                for topic in filters + ["$end"]:
                    client.subscribe(topic)
                for topic in self.TOPICS + ["$end"]:
                    admin.publish(topic)
                found |= {(user, "read", topic) for topic in iter(lambda: client.receive().topic, "$end")}
        logins = itertools.product(["t 1", "other"], ["off", "tied", "unknown"])
        return found | {login for login in logins if self.connect(*login).code == 0}

    def test_a_queue_that_the_new_rules_deny_stops_the_migration(self):
        entries = {"literal": [("subscribeLiteral", "#", False), ("subscribePattern", "#", True)],
                   "member": [("subscribePattern", "$share/g/a/#", True)]}
        self.write("security.json", json.dumps({
            "defaultACLAccess": {"publishClientSend": True, "publishClientReceive": True},
            "roles": [{"rolename": name, "acls": [{"acltype": kind, "topic": topic, "allow": allows}
                                                  for kind, topic, allows in acls]} for name, acls in entries.items()],
            "clients": [{"username": name, "password": HASH, "salt": SALT, "iterations": 101,
                         "roles": [{"rolename": name}]} for name in entries]}))
        self.configure(f"plugin {PLUGINS[0]}", "plugin_opt_config_file security.json")
        self.old.start()
        for name, topic in ("literal", "a/#"), ("member", "$share/g/a/#"):
            with self.connect(name, name, clean=False) as client:
                self.assertEqual(client.subscribe(topic), 1)
        self.connect("shop", "literal").publish("a/b", "order")
        self.old.stop()
        self.assert_refused("give --accept-loss")
        report = self.migrate("--accept-loss")
        self.assertIn("queued messages that the new rules deny: 1, such as 'member: a/b'", report)
        client = self.connect("literal", "literal", clean=False)
        self.assertEqual(payloads(client, 1), [b"order"])
        self.assertEqual([client.subscribe(one) for one in ("#", "+/#", "$share/g/a/#")], [0x87, 1, 1])

    def test_random_roles_allow_the_same_topics_and_no_more_through_wildcards(self):
        users = [f"u{number}" for number in range(6)] + ["site/u0", 'a "b"']
        for seed, defaults in enumerate([(False, True, False), (True, False, True), (False, False, False)]):
            with self.subTest(seed=seed):
                self.setUp()
                self.write("security.json", json.dumps(self.security(random.Random(seed), users, defaults)))
                self.configure("allow_anonymous true", f"plugin {PLUGINS[0]}", "plugin_opt_config_file security.json")
                self.old.start()
                exact, wide = (self.permissions([None, *users], one) for one in (self.TOPICS, self.FILTERS))
                self.migrate()
                found = self.permissions([None, *users], self.FILTERS)
                self.assertEqual(found - wide, set())
                # In Apus, `deny publish #` also covers topics that begin with $.
                self.assertEqual({one for one in exact - found if one[1:] != ("send", "$x/a")}, set())
