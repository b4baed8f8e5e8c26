"""Every connector against every way in which its peer can be half back.

In each cell, the fault lasts until the status admits it. Then everything must arrive, counted at the destination,
with each key in order and without a dead letter. The cells mostly wait, so they run side by side.
"""

import collections
import concurrent.futures
import contextlib
import threading
import time
import unittest

import destinations
import harness
from destinations import Kafka, Mosquitto, Postgres, Web, running
from mqtt_client import CONNACK, CONNECT, PUBACK, PUBLISH, SUBACK, SUBSCRIBE, packet, prefixed
from relays import KafkaLink, Relay, mqtt_packets, spawn

FAULTS = ["accepts_later_request", "ignores_one_request", "holds_old_connection", "fails_for_some_keys"]
KEYS = range(8)
# More than the three that an HTTP sink takes for bad devices.
FAILING_KEYS = KEYS[::2]
BEFORE, AFTER = range(5), range(5, 7)
TIMEOUT = "2s"
FEW_REPLICAS, UNKNOWN_MEMBER = 19, 25
NOT_AUTHORIZED, SERVER_UNAVAILABLE, QUOTA_EXCEEDED = 0x87, 0x88, 0x97


def payload(key, number):
    """It is so long that a Kafka request of 2 KiB holds only one."""
    return f"<{key}:{number}>".ljust(1100, ".")


FIRST, MIDDLE = payload(0, 0)[:5].encode(), payload(3, 2)[:5].encode()


def has_failing_key(data):
    return any(b"<%d:" % key in data for key in FAILING_KEYS)


class Cell(contextlib.ExitStack):
    """One connector and its peer. A subclass has a method for each of `FAULTS`, which applies until `heal`."""

    kind = "sinks"
    # Whether the peer itself takes a message before an earlier one. The connector must then repeat both in order.
    peer_reorders = False

    def __init__(self, test, fault):
        super().__init__()
        self.test, self.node, self.fault, self.healed = test, test.node, fault, threading.Event()
        self.name = f"{type(self).__name__}_{fault}".lower()
        self.path, self.topics, self.sent = f"/{self.kind}/{self.name}", [f"{self.name}/#"], []

    def enterContext(self, manager):
        return self.enter_context(manager)

    def client(self, broker, *arguments, **options):
        return self.enter_context(contextlib.closing(broker.connect(*arguments, timeout=60, **options)))

    def collector(self, broker, topic):
        """Returns a function for all payloads so far."""
        client, found = self.client(broker), []
        client.subscribe(topic)
        return lambda: found.extend(message.payload.decode() for message in client.pending()) or found

    def publish(self, broker, numbers, keys=KEYS, prefix=""):
        clients = {key: self.client(broker, f"{self.name}-{key}") for key in keys}
        for number in numbers:
            for key, client in clients.items():
                assert client.publish(f"{prefix}{self.name}/{key}", payload(key, number)) < 128
        return [payload(key, number) for number in numbers for key in keys]

    def feed(self, numbers):
        self.sent += self.publish(self.node, numbers)

    def status(self):
        time.sleep(0.2)
        return self.node.api("GET", self.path).json

    def is_admitted(self, status):
        return status["state"] in ("retrying", "blocked") and status.get("lastError")

    def heal(self):
        self.healed.set()

    def ignores(self, is_chosen):
        self.relay.upload = lambda data, _: None if is_chosen(data) and not self.healed.is_set() else data

    def holds_old_connection(self):
        """The link dies in the middle of the messages, and no new one is made until `heal`."""
        def carry(data, link):
            if MIDDLE in data and not any(one.is_dead for one in self.relay.connections):
                self.relay.is_refusing = True
                link.die()
                spawn(lambda: self.healed.wait() and setattr(self.relay, "is_refusing", False))
            return data
        self.relay.upload = self.relay.download = carry

    def wait(self, condition, what):
        try:
            harness.wait_until(lambda: condition(self.status()), what, 2 * harness.PATIENCE_SECONDS)
        except AssertionError as error:
            raise AssertionError(f"{error}; the status is {self.status()}") from None

    def check(self, sent, arrived):
        self.wait(lambda _: set(sent) <= set(arrived()), "everything has arrived")
        self.wait(lambda status: status["state"] == "running" and not status.get("backlog"), "it runs")
        expected, found = collections.defaultdict(list), collections.defaultdict(list)
        for groups, texts in [(expected, sent), (found, arrived())]:
            for text in texts:
                groups[text[1]].append(text[:5])
        for key, texts in found.items():
            copies = [*dict.fromkeys(texts[::-1])][::-1] if self.peer_reorders else [*dict.fromkeys(texts)]
            self.test.assertEqual((copies, texts[-1]), (expected[key], expected[key][-1]))

    def run(self):
        with self:
            self.callback(self.healed.set)
            definition = {"topics": self.topics} | self.set_up()
            self.callback(self.node.api, "DELETE", self.path + "?purge=true")
            getattr(self, self.fault)()
            response = self.node.api("PUT", self.path + "?pause=true" * (self.kind == "sinks"), definition)
            self.test.assertEqual(response.status, 201, response)
            self.feed(BEFORE)
            self.node.api("POST", self.path + "/resume")
            self.wait(self.is_admitted, "the status shows the fault")
            self.heal()
            self.check(self.sent, self.arrived)
            self.feed(AFTER)
            self.check(self.sent, self.arrived)
            self.finish()
            self.test.assertEqual(self.status()["deadLetters"], 0)

    def finish(self):
        pass


class HTTPSink(Cell):
    def set_up(self):
        self.web = running(self, Web())
        self.relay = running(self, Relay(self.web.port))
        return {"http": {"url": f"http://{self.relay.address}", "timeout": TIMEOUT}, "batch": {"messages": 1}}

    def arrived(self):
        return [text for _, text in self.web.messages()]

    def accepts_later_request(self):
        self.web.respond = lambda request: 503 if MIDDLE in request.body and not self.healed.is_set() else 200

    def ignores_one_request(self):
        def respond(request):
            if MIDDLE in request.body and not self.healed.is_set():
                self.healed.wait()
                raise ConnectionAbortedError
            return 200
        self.web.respond = respond

    def fails_for_some_keys(self):
        refusals = []

        def respond(request):
            if self.healed.is_set() or not has_failing_key(request.body):
                return 200
            refusals.append(request)
            return 500
        self.web.respond = respond
        # A message that is blamed becomes a dead letter after about a dozen refusals.
        self.is_admitted = lambda status: len(refusals) >= 14 and Cell.is_admitted(self, status)


class PostgresSink(Cell):
    def set_up(self):
        self.database = self.test.database
        self.database.run(f"CREATE TABLE {self.name} (n serial, body text); CREATE TABLE {self.name}_fault ()")
        self.relay = running(self, Relay(self.database.port))
        return {"postgres": self.database.login() | {
            "address": self.relay.address, "timeout": TIMEOUT, "table": self.name, "columns": {"body": "${payload}"},
            "progressTable": "progress"}}

    def arrived(self):
        return self.database.run(f"SELECT body FROM {self.name} ORDER BY n").split()

    def fail_rows(self, pattern, state):
        self.database.run(f"""
            CREATE FUNCTION {self.name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF NEW.body ~ '{pattern}' AND NOT EXISTS (SELECT FROM {self.name}_fault) THEN
                    RAISE SQLSTATE '{state}';
                END IF;
                RETURN NEW;
            END $$;
            CREATE TRIGGER fault BEFORE INSERT ON {self.name} FOR EACH ROW EXECUTE FUNCTION {self.name}()""")

    def heal(self):
        super().heal()
        self.database.run(f"INSERT INTO {self.name}_fault DEFAULT VALUES")

    def accepts_later_request(self):
        self.fail_rows(MIDDLE.decode(), "40P01")

    def ignores_one_request(self):
        self.ignores(lambda data: b"COMMIT" in data)

    def fails_for_some_keys(self):
        self.fail_rows("|".join(f"<{key}:" for key in FAILING_KEYS), "53100")

    def finish(self):
        self.test.assertEqual(len(self.arrived()), len(self.sent))


class KafkaCell(Cell):
    def connect(self):
        self.kafka = running(self, Kafka())
        self.kafka.create_topic(self.name, 2)
        self.link = running(self, KafkaLink(self.kafka, round_trip=0.02))
        self.relay = self.link.relays[0]
        return {"servers": self.link.servers, "timeout": TIMEOUT}


class KafkaSink(KafkaCell):
    def set_up(self):
        return {"kafka": self.connect() | {"topic": self.name, "maximumRecordSize": "2KiB"}}

    def arrived(self):
        return [text for _, text in self.kafka.messages(self.name)]

    def accepts_later_request(self):
        self.link.refuse = lambda _, records: FEW_REPLICAS * (FIRST in records and not self.healed.is_set())

    def ignores_one_request(self):
        self.ignores(lambda frame: FIRST in frame)

    def fails_for_some_keys(self):
        self.link.refuse = lambda partition, _: FEW_REPLICAS * (partition == 0 and not self.healed.is_set())


class KafkaSource(KafkaCell):
    kind = "sources"

    def set_up(self):
        definition = {"topics": [self.name], "kafka": self.connect()}
        self.arrived = self.collector(self.node, self.name)
        self.produce(BEFORE)
        return definition

    def produce(self, numbers):
        for partition in range(2):
            pairs = [(key, payload(key, number)) for number in numbers for key in KEYS[partition::2]]
            self.kafka.produce(self.name, pairs, partition)
            self.sent += [text for _, text in pairs]

    def feed(self, numbers):
        """A partition without a leader takes no records, so the first ones precede the fault."""
        if numbers == AFTER:
            self.produce(numbers)

    def heal(self):
        super().heal()
        self.kafka.heal(Kafka.OFFSET_COMMIT)
        self.kafka.set_leader(self.name, 0, 1)

    def accepts_later_request(self):
        self.kafka.fail(Kafka.OFFSET_COMMIT, *[UNKNOWN_MEMBER] * 5000)

    def ignores_one_request(self):
        self.ignores(lambda frame: frame[4:6] == bytes([0, Kafka.FETCH]))

    def fails_for_some_keys(self):
        self.kafka.set_leader(self.name, 0, -1)


class MQTTCell(Cell):
    def connect(self):
        self.remote = running(self, Mosquitto())
        self.relay = running(self, Relay(self.remote.port, mqtt_packets))
        return {"address": self.relay.address, "timeout": TIMEOUT, "clientID": "bridge"}

    def subscribe_ahead(self, *filters):
        """The bridge's session keeps the messages that precede its first subscription."""
        with self.remote.connect("bridge", clean=False) as client:
            for one in filters:
                client.subscribe(one)


class MQTTSink(MQTTCell):
    def set_up(self):
        definition = {"mqtt": self.connect()}
        self.arrived = self.collector(self.remote, self.topics[0])
        return definition

    def refuse(self, is_chosen):
        def upload(data, link):
            if data[0] >> 4 != PUBLISH or self.healed.is_set() or not is_chosen(data):
                return data
            start = data.index(self.name.encode() + b"/") + len(self.name) + 2
            link.near.sendall(packet(PUBACK, data[start:start + 2] + bytes([QUOTA_EXCEEDED]), 0))
            return None
        self.relay.upload = upload

    def accepts_later_request(self):
        self.refuse(lambda data: FIRST in data)

    def ignores_one_request(self):
        self.peer_reorders = True
        self.ignores(lambda data: MIDDLE in data)

    def fails_for_some_keys(self):
        self.refuse(has_failing_key)


class TwoWayBridge(MQTTSink):
    """The remote broker keeps sending during each fault."""

    def set_up(self):
        definition = super().set_up()
        definition["mqtt"]["inbound"] = {"topics": [f"in/{self.name}/#", "prices"]}
        self.subscribe_ahead(f"in/{self.name}/#")
        self.inbound, self.arrived_inbound = [], self.collector(self.node, f"in/{self.name}/#")
        spawn(self.send_prices, self.client(self.remote))
        return definition

    def send_prices(self, client):
        while not self.healed.wait(0.1):
            client.publish("prices", "1" * 200, qos=0)

    def feed(self, numbers):
        super().feed(numbers)
        self.inbound += self.publish(self.remote, numbers, prefix="in/")

    def holds_old_connection(self):
        super().holds_old_connection()
        self.relay.download = lambda data, _: data

    def finish(self):
        self.peer_reorders = False
        self.check(self.inbound, self.arrived_inbound)


class MQTTSource(MQTTCell):
    kind = "sources"

    def set_up(self):
        definition = {"topics": [f"{self.name}/{key}" for key in KEYS], "mqtt": self.connect()}
        self.arrived = self.collector(self.node, self.topics[0])
        self.subscribed = KEYS[1::2] if self.fault == "fails_for_some_keys" else KEYS
        self.subscribe_ahead(*(f"{self.name}/{key}" for key in self.subscribed))
        return definition

    def feed(self, numbers):
        self.sent += self.publish(self.remote, numbers, self.subscribed if numbers == BEFORE else KEYS)

    def accepts_later_request(self):
        def upload(data, link):
            if data[0] >> 4 != CONNECT or self.healed.is_set():
                return data
            link.near.sendall(packet(CONNACK, bytes([0, SERVER_UNAVAILABLE, 0]), 0))
            return None
        self.relay.upload = upload

    def ignores_one_request(self):
        self.ignores(lambda data: data[0] >> 4 == SUBSCRIBE)

    def fails_for_some_keys(self):
        is_refused = False

        def upload(data, _):
            nonlocal is_refused
            is_refused = not self.healed.is_set() if data[0] >> 4 == SUBSCRIBE else is_refused
            for key in FAILING_KEYS if is_refused and data[0] >> 4 == SUBSCRIBE else []:
                data = data.replace(prefixed(f"{self.name}/{key}"), prefixed(f"{self.name}-{key}"))
            return data

        def download(data, _):
            if data[0] >> 4 != SUBACK or not is_refused:
                return data
            keys = KEYS if len(data) - 5 == len(KEYS) else FAILING_KEYS
            return data[:5] + bytes(NOT_AUTHORIZED if key in FAILING_KEYS else 1 for key in keys)
        self.relay.upload, self.relay.download = upload, download


CONNECTORS = [KafkaSource, HTTPSink, KafkaSink, PostgresSink, MQTTSink, TwoWayBridge, MQTTSource]


@unittest.skipUnless(destinations.KCAT and destinations.MOSQUITTO and destinations.INITDB, destinations.REMEDY)
class HalfRecoveryTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        cls.cluster.write("postgres.secret", Postgres.password)
        return {"sinks.secretsDirectory": cls.cluster.directory}

    def test_nothing_is_lost_or_reordered_and_the_status_shows_the_fault(self):
        self.database = running(self, Postgres())
        self.database.run("CREATE TABLE progress (queue text PRIMARY KEY, sequence bigint, milliseconds bigint)")
        cells = [connector(self, fault) for connector in CONNECTORS for fault in FAULTS]
        with concurrent.futures.ThreadPoolExecutor(len(cells)) as pool:
            for cell, outcome in [(cell, pool.submit(cell.run)) for cell in cells]:
                with self.subTest(connector=type(cell).__name__, fault=cell.fault):
                    outcome.result()
