"""Generated installations of mosquitto, before and after `apus migrate mosquitto`.

Both brokers get the same logins, subscriptions and publishes at each listener, and serve the same stored data.
Apus must never allow more. It may allow less only where the report says so. SEED and SEEDS choose other seeds.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import re
import socket
import types
import unittest

import destinations
import harness
from migration import HASH, PLUGINS, SALT, MigrationTest, digest, passwords
from mqtt_client import Message
from test_small_devices import upgrade

FIRST, COUNT = int(os.environ.get("SEED", 3)), int(os.environ.get("SEEDS", 4))
USERS = ["ann", "bob", "site/dev"]
# The password of None is not sent, and "eve" is in no file.
LOGINS = [(None, None), ("eve", "secret"), ("ann", "other"), *((user, "secret") for user in USERS)]
# The account "blank" has an empty password.
EMPTY_LOGINS = [("", None), ("", ""), ("", "secret"), ("blank", None), ("blank", ""), ("ann", "")]
TOPICS = ["a", "a/b", "a/ann", "b/bob", "b/probe", "$x/a"]
FILTERS = ["#", "a/#", "+/bob", "a/b", "$x/#"]
SHARED = "$share/g/a/#"
Listener = collections.namedtuple("Listener", "port lines")


def acl(rng):
    def rules(keyword, filters):
        return [f"{keyword} {rng.choice(['read', 'write', 'readwrite', 'readwrite', 'deny'])} {one}"
                for one in rng.sample(filters, rng.randrange(4))]
    lines = rules("topic", FILTERS)
    for user in rng.sample(USERS, 2):
        lines += [f"user {user}", *rules("topic", FILTERS)]
    return "\n".join(lines + rules("pattern", ["+/%u", "%u/#", "b/#"]) + ["user admin", "topic #", "topic $x/#", ""])


def security(rng):
    def entries(kind, filters, allowing):
        return [{"acltype": kind, "topic": one, "allow": rng.random() < allowing, "priority": priority}
                for priority, one in enumerate(rng.sample(filters, rng.randrange(3)))]
    roles = {name: entries("publishClientSend", FILTERS + ["a/ann"], 0.7) + entries("subscribeLiteral", FILTERS, 0.2)
             + entries("subscribePattern", ["#", "a/#", "+/bob", SHARED], 0.9)
             + entries("publishClientReceive", ["a/b", "b/bob"], 0.8) for name in [*USERS, "guest"]}
    roles["admin"] = [{"acltype": kind, "topic": one, "allow": True}
                      for kind in ("publishClientSend", "subscribePattern") for one in ("#", "$x/#")]
    return json.dumps({
        "defaultACLAccess": {"publishClientReceive": True, "subscribe": rng.random() < 0.3, "unsubscribe": True},
        "roles": [{"rolename": name, "acls": acls} for name, acls in roles.items()],
        "anonymousGroup": "g", "groups": [{"groupname": "g", "roles": [{"rolename": "guest"}]}],
        "clients": [{"username": name, "password": HASH, "salt": SALT, "iterations": 101,
                     "roles": [{"rolename": name}]} for name in [*rng.sample(USERS, 2), "admin"]]
        + [{"username": "blank", "password": digest(""), "salt": SALT, "iterations": 101}]})


@unittest.skipUnless(PLUGINS, destinations.REMEDY)
class GeneratedInstallations(MigrationTest):
    def generate(self, rng):
        """Writes the files. The user `admin` may do everything at the first listener."""
        for name in "ab":
            other = passwords("ann", password="other") if name == "b" and rng.random() < 0.3 else ""
            users = passwords("admin", *rng.sample(USERS[bool(other):], 2)) + passwords("blank", password="")
            self.write(f"passwd-{name}", other + users)
            self.write(f"acl-{name}", acl(rng))
        self.write("security.json", security(rng))

        def access(is_dynamic):
            if is_dynamic:
                return [f"plugin {PLUGINS[0]}", "plugin_opt_config_file security.json",
                        f"allow_anonymous {rng.choice(['true', 'false'])}"]
            users, rules = (rng.choice(["a", "b", None]) for _ in range(2))
            return ([f"allow_anonymous {rng.choice(['true', 'false']) if users else 'true'}"]
                    + [f"password_file passwd-{users}"] * bool(users) + [f"acl_file acl-{rules}"] * bool(rules))

        is_separate, is_dynamic = rng.random() < 0.75, rng.random() < 0.35
        common = [] if is_separate else access(is_dynamic)
        first = rng.choice([["allow_anonymous true"], ["password_file passwd-a"]])
        own = [first, access(is_dynamic), ["password_file passwd-b"] if is_dynamic else access(False)]
        ports = [self.old, *(self.closing(destinations.Port()) for _ in range(2))]
        text = ["user root", "persistence true", "set_tcp_nodelay true",
                f"per_listener_settings {str(is_separate).lower()}", *common]
        self.listeners = []
        for port, lines in zip(ports, own if is_separate else [[], [], []], strict=True):
            lines += ["use_username_as_clientid true"] * (port is ports[2] and rng.random() < 0.3)
            text += [f"listener {port.port} 127.0.0.1", *lines]
            self.listeners.append(Listener(port, "\n".join(common + lines)))
        self.write("conf", "\n".join(text) + "\n")

    def logins(self, *more):
        return itertools.product(range(len(self.listeners)), [*LOGINS, *more])

    def enter(self, number, login, client_id="probe", **options):
        return self.connect(client_id, login[0], self.listeners[number].port, password=login[1], **options)

    def publish_everything(self, admin):
        admin.publish_all([Message(topic, b"x", 1, False, {}) for topic in TOPICS])

    def store(self, rng):
        """Leaves sessions with queues, and retained messages. Returns the logins of the sessions."""
        sessions = []
        for index, (number, login) in enumerate(self.logins()):
            if "use_username_as_clientid" in self.listeners[number].lines:
                continue
            client = self.enter(number, login, f"s{index}", clean=False)
            if client.code == 0:
                client.publish(f"a/{index}", "x", retain=True), client.publish(f"$x/{index}", "x", retain=True)
                client.subscribe(rng.choice(FILTERS))
                client.disconnect()
                sessions.append((number, login, f"s{index}"))
        self.publish_everything(self.connect("admin", "admin"))
        return sessions

    def resume(self, number, login, client_id, report):
        """The database may name a user for an anonymous session. This then follows the report's remedy."""
        client = self.enter(number, login, client_id, clean=False)
        is_doubtful = login == LOGINS[0] and re.search("password_file|plugin", self.listeners[number].lines)
        if client.code == 0x85 and is_doubtful and "set ClientIdBoundToPrincipal to false" in report:
            self.node.ctl("tenants", "set", "default", "ClientIdBoundToPrincipal=false").check_returncode()
            client = self.enter(number, login, client_id, clean=False)
            self.node.ctl("tenants", "set", "default", "--reset", "ClientIdBoundToPrincipal").check_returncode()
        return client

    def stored(self, sessions, awaited=frozenset(), report=""):
        """The queue of each session, and the retained topics. Waits for the `awaited` ones of clients that log in."""
        def read(client, *owner):
            found = set()

            def is_complete():
                found.update((*owner, message.topic) for message in client.pending())
                return {fact for fact in awaited if fact[:3] == owner} <= found
            with contextlib.suppress(AssertionError):
                harness.wait_until(is_complete, "the stored messages arrive")
            return found | {(*owner, message.topic) for message in client.pending()}

        found = set()
        for number, login, client_id in sessions:
            client = self.resume(number, login, client_id, report)
            if client.code == 0:
                found |= read(client, number, login, "queued")
                client.disconnect()
        with self.connect("admin", "admin") as admin:
            admin.subscribe("a/#", 0), admin.subscribe("$x/#", 0)
            retained = read(admin, None, None, "retained")
            for *_, topic in retained:
                admin.publish(topic, retain=True)
        return found | retained

    def live(self):
        found, admin = set(), self.connect("admin", "admin")
        for number, login in self.logins(*EMPTY_LOGINS):
            client = self.enter(number, login)
            if client.code != 0:
                continue
            own = {("login", "")} | {("publish", topic) for topic in TOPICS if client.publish(topic) < 128}
            for one in [*FILTERS, SHARED]:
                if client.subscribe(one, 0) < 128:
                    self.publish_everything(admin)
                    own |= {(one, message.topic) for message in client.pending()}
                    client.unsubscribe(one)
            client.disconnect()
            found |= {(number, login, *fact) for fact in own}
        return found

    def is_reported(self, fact, shut_out):
        number, login, action, topic = fact
        if number is None:
            return False
        listener = self.listeners[number]
        if "plugin" in listener.lines:
            # `deny publish #` covers topics with $, and a member of a group needs the plain filter too.
            if (action, topic) == ("publish", "$x/a") or action == SHARED:
                return True
            if "security.json: " in shut_out and action not in ("login", "publish"):
                return True
        return f"port {listener.port.port} " in shut_out or (login[0] == "ann" and "another hash" in shut_out)

    def compare(self, seed):
        rng = random.Random(seed)
        self.generate(rng)
        self.old.start()
        sessions = self.store(rng)
        self.old.stop()
        database = (self.old.directory / "mosquitto.db").read_bytes()
        self.old.start()
        old_stored, old = self.stored(sessions), self.live()
        self.old.stop()
        (self.old.directory / "mosquitto.db").write_bytes(database)

        report = self.migrate("--accept-loss", options={"loops": 1})
        awaited = set() if "Stored data that is lost" in report else old_stored
        new_stored, new = self.stored(sessions, awaited, report), self.live()
        shut_out = "".join(re.findall(r"(?s)\AShut out.*?\n\n", report))
        context = (self.old.directory / "conf").read_text() + report

        def as_nameless(fact):
            """Such a client gets what it could have had by sending no name."""
            is_nameless = f"port {self.listeners[fact[0]].port.port} treats all clients as nameless" in shut_out
            return (fact[0], LOGINS[0], *fact[2:]) if is_nameless else fact
        self.assertEqual({as_nameless(fact) for fact in new} - old, set(), "wider\n" + context)
        self.assertEqual({fact for fact in old - new if not self.is_reported(fact, shut_out)}, set(), context)
        self.assertEqual(new_stored - old_stored, set(), "wider\n" + context)
        # The queue of a client that cannot log in is still there.
        missing = {fact for fact in awaited - new_stored if fact[0] is None or (*fact[:2], "login", "") in new}
        self.assertEqual(missing, set(), context)

    def test_apus_allows_what_mosquitto_allowed(self):
        for seed in range(FIRST, FIRST + COUNT):
            with self.subTest(replay=f"SEED={seed} SEEDS=1"):
                self.setUp()
                try:
                    self.compare(seed)
                finally:
                    self.doCleanups()


class SameBehaviour(MigrationTest):
    def compare(self, observe, expected, *lines, options=None):
        """Both brokers start without data. Returns the report."""
        self.configure("allow_anonymous true", *lines)
        self.old.start()
        self.assertEqual(observe(), expected, "mosquitto")
        report = self.migrate("--no-database", options=options)
        self.assertEqual(self.node.api("POST", "/cluster/resume").status, 204)
        self.assertEqual(observe(), expected, report)
        return report

    def drops(self):
        return sum(count for name, count in self.node.metrics().items()
                   if name.startswith("apus_messages_dropped_total"))

    def test_a_full_offline_queue_keeps_its_oldest_messages_and_fails_no_publish(self):
        def observe():
            with self.connect("forgotten", clean=False) as client:
                client.subscribe("a")
            device = self.connect()
            codes = {device.publish("a", str(number), 1 + number % 2, retain=True) for number in range(30)}
            client = self.connect("forgotten", clean=False)
            return codes, [int(client.receive().payload) for _ in range(10)], client.pending()
        self.compare(observe, ({0}, list(range(10)), []), "max_queued_messages 10")
        harness.wait_until(lambda: self.drops() == 20, "the drops are counted")

    def test_a_burst_above_the_queue_size_reaches_a_connected_subscriber(self):
        # What mosquitto drops here depends on its timing, so only Apus is asked.
        self.configure("allow_anonymous true", "max_queued_messages 10")
        self.migrate("--no-database")
        reader, device = self.connect("reader", clean=False), self.connect()
        reader.subscribe("a")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(device.publish_all, [Message("a", str(number), 1, False, {}) for number in range(100)])
            self.assertEqual([int(reader.receive().payload) for _ in range(100)], list(range(100)))

    def test_a_dead_bridge_stops_no_local_publisher(self):
        def observe():
            display, cameras = self.connect(), [self.connect(version=version) for version in (4, 5)]
            display.subscribe("a")
            return {(camera.publish("a", bytes(100_000)), len(display.receive().payload)) for camera in cameras * 120}
        self.compare(observe, {(0, 100_000)}, "max_queued_messages 10", "connection cloud",
                     f"address {self.closing(destinations.Port()).address}", "topic a out 1",
                     options={"limits.queuedBytes": "16MiB"})
        harness.wait_until(self.drops, "the drops are counted")

    def test_an_empty_name_is_anonymous_and_an_empty_password_opens_no_account(self):
        def observe():
            return [login for login in EMPTY_LOGINS if self.connect("c", login[0], password=login[1]).code == 0]
        self.write("passwd", passwords("ann") + passwords("blank", password=""))
        self.assertIn('"blank" is left out', self.compare(observe, EMPTY_LOGINS[:3], "password_file passwd"))
        self.node.options["authentication.ignoreEmptyUsername"] = False
        self.node.restart()
        self.assertEqual(observe(), [])

    def test_large_messages_and_long_names_pass(self):
        def observe():
            reader = self.connect("c" * 3000)
            reader.subscribe("#")
            return self.connect().publish("t" * 3000 + "/" * 200, bytes(12_000_000)), len(reader.receive().payload)
        self.assertIn("eighth of limits.memory", self.compare(observe, (0, 12_000_000), "max_packet_size 13000000"))

    def test_every_websocket_path_is_served(self):
        def status(path):
            with socket.create_connection(("127.0.0.1", web.port), 10) as stream, stream.makefile("rb") as reader:
                stream.sendall(upgrade("Sec-WebSocket-Protocol: mqtt").replace(b"/mqtt", path))
                return reader.readline().split()[1]
        web = self.closing(destinations.Port())
        self.configure("allow_anonymous true", f"listener {web.port} 127.0.0.1", "protocol websockets")
        self.migrate("--no-database")
        self.assertEqual({status(path) for path in (b"/", b"/mqtt", b"/ws/a?b=c")}, {b"101"})

    def test_localhost_has_the_same_logins_and_rules_on_both_addresses(self):
        hosts, local = ["127.0.0.1"], self.closing(destinations.Port())
        with contextlib.suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
            hosts.append("::1")
        self.write("passwd", passwords("ann")), self.write("acl", "pattern %u/#\n")
        self.configure("per_listener_settings true", "allow_anonymous true", f"listener {local.port} localhost",
                       "password_file passwd", "acl_file acl")
        self.migrate("--no-database")
        for host in hosts:
            port = types.SimpleNamespace(address=f"{host}:{local.port}")
            self.assertEqual(self.connect(port=port).code, 0x87)
            self.assertEqual([self.connect("", "ann", port).publish(topic) for topic in ("ann/a", "b")], [16, 0x87])
