"""Crosses every entrance with every receiver: access, order, expiry, quotas, stamps, counted drops and `why`.

Each test is one round in its own tenant. All receivers listen, all entrances send, and each pair of them is a subtest.
The rows are in matrix_entrances.py and matrix_receivers.py. A row to which a check cannot apply says why in `excused`.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import time
import unittest

import destinations
import harness
import matrix_coverage
from harness import wait_until
from login_database import QUERY, LoginDatabase
from matrix_entrances import USER, Probe, Will, entrances
from matrix_receivers import Sink, Subscriber, quick_receivers, receivers
from matrix_tenant import DatabaseTenant, Tenant
from mqtt_client import Message

CHECKS = {"publish rules", "read rules", "prefix rules", "order across topics", "expiry", "remaining expiry", "waiting",
          "full queue", "queue limit", "counted drops", "counted expiry", "why"}
DEFAULTS = {"ExtendedTopics": True, "QueueQoS0Offline": True,
            "MountPoints": "m/%c/ listener=mounted-writers,m/ listener=mounted-readers"}
# The further settings of some rounds, by tenant.
SETTINGS = {
    "stamps": {"StampProperties": "user,clientID,time"},
    # No message fits, so the result does not depend on when a node learns of another's usage.
    "retain-quota": {"TotalRetainMessageSpaceBytes": 10},
    "full-queue": {"SessionInboxSize": 4, "SlowConsumerPolicy": "dropNewest"},
}
# A busy machine must not make a node shed QoS 0.
OPTIONS = {"loops": 2, "admin.bifromqAPI": True, "limits.loopLag": "60s"}
OPTIONS |= {f"listeners.mounted-{name}.{option}": value for name in ("writers", "readers")
            for option, value in {"kind": "tcp", "address": "127.0.0.1:0"}.items()}
# Every round expects one copy. When a range moves, its pending messages below QoS 2 may reach a shared group again.
OPTIONS |= {"cluster.balancer.enabled": False}
OPTIONS |= {f"tenantDefaults.{name}": value for name, value in DEFAULTS.items()}
OPTIONS |= {f"tenants.{tenant}.{name}": value for tenant, own in SETTINGS.items() for name, value in own.items()}
NOT_AUTHORIZED, QUOTA_EXCEEDED = 0x87, 0x97


def applies(check, *rows):
    assert check in CHECKS, check
    return not any(check in row.excused for row in rows)


def pairs(entrance, probes):
    return [(entrance.topic(probe.level), probe.payload) for probe in probes]


def is_queued(entrance, receiver):
    """Whether the message waits in the broker while the receiver is stalled."""
    return applies("waiting", entrance) or not receiver.is_connected


class CoverageTests(unittest.TestCase):
    def test_every_entrance_and_role_in_the_source_has_a_row(self):
        claimed = {name for row in entrances() + receivers() for name in row.covers} | set(matrix_coverage.EXCUSED)
        found = matrix_coverage.names_in_source()
        self.assertFalse(found - claimed, "add a row that covers these, or a reason to matrix_coverage.EXCUSED")
        self.assertFalse(claimed - found, "these are no longer in the source")

    def test_every_excuse_names_a_check_and_a_reason(self):
        for row in entrances() + receivers():
            self.assertLessEqual(set(row.excused), CHECKS, row.name)
            self.assertTrue(all(row.excused.values()), row.name)
        for row in receivers():
            self.assertEqual(bool(row.spellings), applies("prefix rules", row), row.name)


class LoginRounds:
    """The tests that depend on who a client is. A subclass provides `nodes`."""

    maxDiff = None
    tenant_type = Tenant

    def open_tenant(self, name):
        self.tenant = self.enterContext(self.tenant_type(self.nodes, name, SETTINGS.get(name, {})))
        self.operator = self.tenant.connect("operator")

    def start(self, name, check=None, rules=(), is_stalled=False):
        """Opens the rows to which `check` applies. The witness shows which messages the broker has routed."""
        self.open_tenant(name)
        if rules:
            self.tenant.set_rules(rules)
        self.witness = Subscriber("witness", qos=0)
        self.witness.open(self.tenant)
        self.entrances = [row for row in entrances() if not check or applies(check, row)]
        self.receivers = [row for row in receivers() if not check or applies(check, row)]
        for receiver in self.receivers:
            receiver.open(self.tenant, is_stalled)
        for entrance in self.entrances:
            entrance.open(self.tenant)
        self.cells = list(itertools.product(self.entrances, self.receivers))

    def cell(self, check, *rows):
        return self.subTest(f"{check}: {' to '.join(row.name for row in rows)}")

    def send(self, probes, rows=None):
        for entrance in self.entrances if rows is None else rows:
            self.assertTrue(entrance.send(probes), entrance.name)

    def wait_routed(self, probes_of):
        wanted = [pair for entrance in self.entrances for pair in pairs(entrance, probes_of(entrance))]
        with self.subTest("every message is routed"):
            self.assertFalse(self.witness.read_until(wanted))

    def collect(self, expected):
        """Reads what `expected(entrance, receiver)` lists, and then up to a sentinel, to find anything else."""
        for receiver in self.receivers:
            receiver.resume()
        deadline = time.monotonic() + harness.PATIENCE_SECONDS
        for entrance, receiver in self.cells:
            receiver.read_until(pairs(entrance, receiver.select(expected(entrance, receiver))), deadline)
        self.assertEqual(self.operator.publish("m/sentinel"), 0)
        for receiver in self.receivers:
            self.assertFalse(receiver.read_until([("m/sentinel", "")]), receiver.name)

    def check_received(self, check, expected):
        self.collect(expected)
        for entrance, receiver in self.cells:
            with self.cell(check, entrance, receiver):
                self.assertEqual(sorted(one[:2] for one in receiver.received(entrance)),
                                 sorted(pairs(entrance, receiver.select(expected(entrance, receiver)))))

    def check_drops(self, **expected):
        with self.subTest("counted drops"):
            self.assertEqual(self.tenant.drops(sum(expected.values())), collections.Counter(expected))

    def why_cells(self):
        """`why` is costly, and examines publisher and receiver separately, so each row gets one or two partners."""
        rows = [row for row in self.receivers if applies("why", row)]
        cells = zip(itertools.cycle(self.entrances), itertools.cycle(rows))
        return itertools.islice(cells, max(len(self.entrances), len(rows)))

    def check_why(self, entrance, receiver, level, obstacle=None, prefix=""):
        """`why` must name the obstacle, or predict the delivery if there is none."""
        publisher = {"publisher": entrance.name} if entrance.has_login else {}
        with self.cell(f"why on '{level}'", entrance, receiver):
            answer = receiver.why(topic=prefix + entrance.topic(level), qos=entrance.qos, **publisher)
            self.assertIn(answer["verdict"], ["notDelivered"] if obstacle else receiver.verdicts, answer["findings"])
            if obstacle:
                self.assertIn(obstacle, [finding["code"] for finding in answer["findings"]])

    def test_a_message_has_true_stamps_and_keeps_its_expiry(self):
        self.start("stamps")
        probes = [Probe("plain", "plain"), Probe("kept", "kept", retain=True)]
        self.send(probes)
        self.wait_routed(lambda _: probes)
        self.check_received("delivery", lambda *_: probes)
        for entrance, receiver in self.cells:
            login = [("apus-user", USER), ("apus-client", entrance.name)] if entrance.has_login else []
            for delivery in receiver.received(entrance):
                with self.cell("stamps", entrance, receiver):
                    milliseconds = dict(delivery.stamps).get("apus-time")
                    self.assertEqual(delivery.stamps, [*login, ("apus-time", milliseconds)])
                    self.assertAlmostEqual(int(milliseconds) / 1000, time.time(), delta=3600)
                if applies("expiry", entrance) and applies("remaining expiry", receiver):
                    with self.cell("remaining expiry", entrance, receiver):
                        self.assertIn(delivery.expiry, range(1, probes[0].expiry + 1))

    def test_the_rules_decide_who_publishes_and_who_reads(self):
        rules = ["allow subscribe m/# client=witness", "deny publish m/+/locked", "deny subscribe m/+/secret",
                 "deny publish $delayed/+/m/+/urgent"]
        rules += [f"deny subscribe {spelling}m/+/spelling{number} client={row.name}"
                  for row in receivers() for number, spelling in enumerate(row.spellings)]
        self.start("access", rules=rules)
        probes = [Probe(level, level, True) for level in ("locked", "urgent", "secret", "spelling0", "spelling1", "ok")]

        def unwritable(entrance):
            levels = ["locked", "urgent"] if entrance.prefix.startswith("$delayed/") else ["locked"]
            return levels if applies("publish rules", entrance) else []

        def unreadable(receiver):
            levels = ["secret", *(f"spelling{number}" for number in range(len(receiver.spellings)))]
            return levels if applies("read rules", receiver) else []

        def without(levels):
            return [probe for probe in probes if probe.level not in levels]

        for entrance, receiver in self.why_cells():
            for level in unwritable(entrance):
                self.check_why(entrance, self.witness, level, "publishDenied", entrance.prefix)
            for level in unreadable(receiver) or ["secret"]:
                self.check_why(entrance, receiver, level, "receiveDenied" if level in unreadable(receiver) else None)
        for receiver in self.receivers:
            for level in unreadable(receiver) if receiver.spellings else []:
                with self.cell(f"subscription to '{level}'", receiver):
                    self.assertEqual(receiver.client.subscribe(receiver.written(f"m/+/{level}")), NOT_AUTHORIZED)
        for entrance in self.entrances:
            with self.cell("publish rules", entrance):
                # The publisher of a will is gone, and cannot be told.
                told = [not entrance.send([Probe(level, level, True)]) for level in unwritable(entrance)]
                self.assertTrue(entrance.send(without(unwritable(entrance))))
                self.assertTrue(all(told) or isinstance(entrance, Will))
        self.wait_routed(lambda entrance: without(unwritable(entrance)))
        drops = {"noPubPermission": sum(len(unwritable(entrance)) for entrance in self.entrances),
                 "noSubPermission": sum(len(unreadable(row)) for _, row in self.cells if applies("counted drops", row))}
        self.check_received("access", lambda entrance, receiver: without(unwritable(entrance) + unreadable(receiver)))
        self.check_drops(**drops)


class Rounds(LoginRounds):
    """All tests."""

    def test_a_publishers_messages_keep_their_order_across_topics(self):
        """A new topic waits for its routes and a retained message for its commit. A known topic waits for nothing."""
        self.start("order")
        for entrance, receiver in self.why_cells():
            self.check_why(entrance, receiver, "known")
        first = [Probe("known", "0")]
        levels = "kept known new1 known kept-new new2 known kept known known new3 new4 known kept new5 known".split()
        burst = [Probe(level, str(number), level.startswith("kept")) for number, level in enumerate(levels, 1)]
        self.send(first)
        self.wait_routed(lambda _: first)
        for entrance in self.entrances:
            self.assertTrue(entrance.send_burst(burst), entrance.name)
        self.wait_routed(lambda _: burst)
        self.collect(lambda *_: first + burst)
        for entrance, receiver in self.cells:
            sent = pairs(entrance, receiver.select(first + burst))
            received = [one[:2] for one in receiver.received(entrance)]
            if not applies("order across topics", entrance, receiver):
                # The sort is stable, so the order within each topic is still compared.
                sent, received = (sorted(one, key=lambda pair: pair[0]) for one in (sent, received))
            with self.cell("order", entrance, receiver):
                self.assertEqual(received, sent)
        self.check_drops()

    def publish_directly(self, client, topic, count):
        """Publishes until a message has reached `count` subscribers directly. Returns the payloads."""
        def direct_count():
            return sum(node.metrics().get("apus_deliveries_direct_total", 0) for node in self.nodes)

        payloads, before = [], direct_count()

        def attempt():
            for _ in range(20):
                payloads.append(str(len(payloads)))
                self.assertEqual(client.publish(topic, payloads[-1]), 0)
            return direct_count() >= before + count

        wait_until(attempt, f"messages on {topic} go directly")
        return payloads

    def test_messages_that_go_directly_obey_the_same_rules(self):
        """`m/#` also matches the topic `m`, which is outside the mount point `m/`."""
        self.open_tenant("direct")
        self.tenant.set_rules(["deny subscribe m/+/secret"])
        self.entrances, self.receivers = entrances(), quick_receivers()
        self.cells = list(itertools.product(self.entrances, self.receivers))
        for row in self.receivers + self.entrances:
            row.open(self.tenant)
        expected = {row: [] for row in self.receivers}
        for topic in ("m", "m/operator/secret"):
            payloads = self.publish_directly(self.operator, "m/operator/ok", len(self.receivers))
            self.assertEqual(self.operator.publish(topic, "refused"), 0)
            for row in self.receivers:
                expected[row] += [("m/operator/ok", payload) for payload in payloads]
                expected[row] += [(topic, "refused")] if topic == "m" and not row.mount_point else []
        for row in self.receivers:
            with self.cell("direct", row):
                self.assertFalse(row.read_until(expected[row]))
        probes = [Probe("secret", "secret"), Probe("ok", "ok")]
        self.send(probes)
        self.check_received("beside direct messages", lambda *_: probes[1:])
        for row in self.receivers:
            with self.cell("direct", row):
                own = [one[:2] for one in row.deliveries if one.topic == "m" or one.topic.startswith("m/operator/")]
                self.assertEqual(own, expected[row])
        self.check_drops(noSubPermission=len(self.cells) + len(self.receivers) + 1)

    def test_a_new_subscriber_gets_what_follows_its_suback_in_order(self):
        """The search for retained messages finds some that are committed, but still wait behind earlier ones."""
        self.open_tenant("new-subscriber")
        for number in range(6):
            reader = self.tenant.connect(f"reader-{number}", clean=number % 2 == 0)
            burst = [Message(f"{number}/{index}", "x", 1, index % 3 == 2, {}) for index in range(60)]
            reader.subscribe(f"{number}/#")
            self.operator.publish_all(burst)
            self.assertEqual([reader.receive().topic for _ in burst], [message.topic for message in burst])

    def test_an_expired_message_is_dropped_and_counted(self):
        self.start("expiry", "expiry", is_stalled=True)
        self.assertEqual(self.operator.publish("m/stall"), 0)
        brief, lasting = Probe("a", "brief", retain=True, expiry=1), Probe("a", "lasting")
        self.send([brief, lasting])
        self.wait_routed(lambda _: [lasting])
        # A delayed message is never early, so it shows that the interval has passed on the broker's clock.
        self.operator.subscribe("timer")
        self.operator.publish(f"$delayed/{brief.expiry + 1}/timer")
        self.operator.receive()
        self.collect(lambda *_: [lasting])
        missed = 0
        for entrance, receiver in self.cells:
            payloads = [one.payload for one in receiver.received(entrance)]
            # On a busy machine, a message can expire before it is routed. That is only one drop.
            was_routed = len(self.witness.received(entrance)) == 2
            if applies("counted drops", receiver) and applies("counted expiry", receiver):
                missed += was_routed and "brief" not in payloads
            with self.cell("expiry", entrance, receiver):
                self.assertEqual(payloads if is_queued(entrance, receiver) else payloads[-1:],
                                 [probe.payload for probe in receiver.select([lasting])])
        drops = self.tenant.drops(missed)
        self.assertEqual(list(drops), ["expired"])
        unseen = sum(len(self.witness.received(entrance)) < 2 for entrance in self.entrances)
        self.assertGreaterEqual(drops["expired"], missed)
        with self.subTest("no drop is counted twice"):
            self.assertLessEqual(drops["expired"], missed + unseen * (len(self.receivers) + 1))

    def test_a_message_beyond_the_retain_quota_is_refused_or_delivered_unretained(self):
        self.start("retain-quota")
        probes = [Probe("a", "first"), Probe("b", "second")]
        for entrance, probe in itertools.product(self.entrances, probes):
            with self.cell("retain quota", entrance):
                self.assertEqual(entrance.send([probe._replace(retain=True)]), not entrance.refuses_beyond_retain_quota)

        def delivered(entrance, _=None):
            return [] if entrance.refuses_beyond_retain_quota else probes

        self.wait_routed(delivered)
        self.check_received("retain quota", delivered)
        self.assertEqual(self.tenant.api("GET", "/retained")["items"], [])
        self.check_drops(retainRefused=len(self.entrances) * len(probes))

    def check_books(self, rows, published, reasons):
        """A full queue could drop a sentinel, so this reads until every delivery has arrived or is counted."""
        def unaccounted():
            for row in rows:
                row.read_available()
            return sum(published - len(row.deliveries) for row in rows) - self.tenant.drops().total()

        with self.subTest("counted drops"):
            wait_until(lambda: unaccounted() <= 0, "every missing message is counted")
            self.assertEqual(unaccounted(), 0, "more drops are counted than messages are missing")
            self.assertLessEqual(set(self.tenant.drops()), reasons)

    def test_what_a_full_queue_drops_is_counted(self):
        self.start("full-queue", "full queue", is_stalled=True)
        # Enough for a group's queue and its member's.
        fillers, probes = 4 * self.tenant.settings["SessionInboxSize"], [Probe("a", "surplus")]
        for _ in range(fillers):
            self.operator.publish("m/filler")
        for receiver in self.receivers:
            with self.cell("why", receiver):
                answer = receiver.why(topic="m/other")
                self.assertIn("queueFull", [finding["code"] for finding in answer["findings"]], answer["findings"])
                self.assertEqual(answer["verdict"], "notDelivered")
        # Unlike the metrics, this list does not lag.
        before = sum(item["count"] for item in self.tenant.api("GET", "/drops")["items"])
        limited = [row for row in self.entrances if applies("queue limit", row)]
        self.send(probes, limited)
        # Some entrances publish after they have responded, and the queues must stay full until then.
        self.tenant.drops(before + len(limited) * len(self.receivers))
        self.send(probes, [row for row in self.entrances if row not in limited])
        for receiver in self.receivers:
            receiver.resume()
        self.check_books(self.receivers, fillers + len(self.entrances), {"overflow", "groupUnavailable"})
        for entrance, receiver in self.cells:
            if applies("queue limit", entrance):
                with self.cell("full queue", entrance, receiver):
                    self.assertEqual(receiver.received(entrance), [])

    def check_only_receiver(self, receiver, outcome, reason, make_room):
        """Fills a queue of 4 KiB. Each entrance must then have its `outcome`, and lose nothing if that is to wait."""
        self.assertEqual([self.operator.publish("m/filler", "x" * 1500) for _ in range(3)], [0, 0, QUOTA_EXCEEDED])
        probes = [Probe("a", str(number) * 1500) for number in range(4)]
        rows = [row for row in entrances() if applies("queue limit", row)]
        for entrance in rows:
            entrance.open(self.tenant)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(len(rows)))
        waiting = {row: pool.submit(row.send, probes) for row in rows if outcome(row) == "waits"}
        for entrance in rows:
            if entrance not in waiting:
                with self.cell("refusal", entrance, receiver):
                    self.assertEqual("dropped" if entrance.send(probes[:1]) else "refused", outcome(entrance))
        drops = {reason: 1 + len(rows) - len(waiting)}
        self.check_drops(**drops)
        make_room()
        receiver.read_until([pair for entrance in waiting for pair in pairs(entrance, probes)])
        for entrance in rows:
            with self.cell("only receiver", entrance, receiver):
                self.assertEqual([one.payload[0] for one in receiver.received(entrance)],
                                 [probe.payload[0] for probe in probes if entrance in waiting])
                self.assertTrue(entrance not in waiting or waiting[entrance].result())
        self.check_drops(**drops)

    def test_a_full_group_loses_nothing_silently(self):
        self.open_tenant("full-group")
        self.tenant.api("PUT", "/groups/tight", {"filter": "m/#", "keepWithoutMembers": True, "queueBytes": "4KiB"})
        member = Subscriber("member", spellings=["$share/tight/"])
        self.check_only_receiver(
            member, lambda row: row.at_full_group, "groupUnavailable", lambda: member.open(self.tenant))

    def test_a_full_sink_loses_nothing_silently(self):
        self.open_tenant("full-sink")
        sink = Sink("sink", definition={"queueBytes": "4KiB"})
        sink.open(self.tenant, is_stalled=True)

        def resume():
            with self.cell("why", sink):
                self.assertIn("sinkFull", [finding["code"] for finding in sink.why(topic="m/other")["findings"]])
            sink.resume()

        self.check_only_receiver(sink, lambda row: row.at_full_sink, "overflow", resume)

    def test_a_sink_that_drops_its_oldest_counts_what_leaves_its_queue(self):
        """The queue holds two messages. Older ones may still arrive, if the sink has read them ahead."""
        self.open_tenant("lossy-sink")
        sink, count = Sink("sink", definition={"queueBytes": "4KiB", "whenFull": "dropOldest"}), 8
        sink.open(self.tenant, is_stalled=True)
        for number in range(1, count + 1):
            self.assertEqual(self.operator.publish(f"m/{number}", "x" * 1500), 0)
        sink.resume()
        self.assertFalse(sink.read_until([(f"m/{number}", "x" * 1500) for number in (count - 1, count)]))
        self.check_drops(overflow=count - 2)


class TwoLoopTests(Rounds, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(harness.Cluster()).start(1, OPTIONS)


class FrontNodeTests(Rounds, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(harness.Cluster()).start_with_front(OPTIONS)


@unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
class PostgresLoginTests(LoginRounds, unittest.TestCase):
    """The database allows everything, which must not override the tenant's rules."""

    tenant_type = DatabaseTenant

    @classmethod
    def setUpClass(cls):
        database = cls.enterClassContext(contextlib.closing(LoginDatabase()))
        database.start()
        database.reset()
        for user in (USER, "reader", "operator", "bridge"):
            database.add_user(user, is_superuser=user == USER)
        cluster = cls.enterClassContext(harness.Cluster())
        (cluster.directory / "secrets").mkdir(0o700)
        secrets = {"sinks.secretsDirectory": cluster.write("secrets/bridge.secret", "secret").parent}
        login = database.node_options(
            cluster, query=QUERY.replace("WHERE", "WHERE ${tenant} <> 'default' AND"),
            rulesQuery="SELECT 'default allow' AS rule WHERE ${tenant} <> 'default'")
        cls.nodes = cluster.start(1, OPTIONS | secrets | login)
