"""The rows of test_matrix.py for the ways in which a message leaves the broker."""

import collections
import contextlib
import json
import queue
import threading
import time

from harness import PATIENCE_SECONDS, wait_until
from mock_server import MockServer

# `stamps` are pairs of name and value. `expiry` is the remaining interval in seconds, or None.
Delivery = collections.namedtuple("Delivery", "topic payload stamps expiry")

STAMPS = ("apus-user", "apus-client", "apus-time")
NO_PREFIX = {"prefix rules": "Its subscription has no prefix."}


class Receiver:
    """Gets the messages on m/#. If it is opened as stalled, they stay in the broker until `resume`."""

    # The names in the source that this row tests. See matrix_coverage.py.
    covers = ()
    # Maps each check that cannot apply to the reason.
    excused = {}
    # Every way in which a rule can write the prefix of its subscription.
    spellings = ()
    # Whether it is a client that is connected while the entrances send.
    is_connected = False
    # What `why` may say of a message that it gets.
    verdicts = ("delivered",)

    def __init__(self, name, **fields):
        self.name, self.deliveries = name, []
        for field, value in fields.items():
            assert hasattr(self, field), field
            setattr(self, field, value)

    def resume(self):
        pass

    def select(self, probes):
        """Returns those of one entrance's messages that this kind of receiver gets."""
        return probes

    def read_until(self, wanted, deadline=None):
        """Reads until the wanted pairs of topic and payload are in `deliveries`. Returns those that never came."""
        deadline = deadline or time.monotonic() + PATIENCE_SECONDS
        missing = set(wanted) - {delivery[:2] for delivery in self.deliveries}
        while missing:
            try:
                self.deliveries.append(self.read(max(deadline - time.monotonic(), 0.1)))
            except (TimeoutError, queue.Empty):
                break
            missing.discard(self.deliveries[-1][:2])
        return missing

    def read_available(self):
        with contextlib.suppress(TimeoutError, queue.Empty):
            while True:
                self.deliveries.append(self.read(0.01))

    def received(self, entrance):
        return [delivery for delivery in self.deliveries if delivery.topic.startswith(entrance.topic(""))]


class Subscriber(Receiver):
    """Acknowledges only while it reads. With a Receive Maximum of 1, one message therefore stalls it."""

    clean, qos, is_connected = True, 1, True
    listener, mount_point = "tcp", ""

    def open(self, tenant, is_stalled=False):
        self.tenant = tenant
        self.connect(**({"receive_maximum": 1} if is_stalled else {}))
        self.subscribe()

    def connect(self, **options):
        self.client = self.tenant.connect(self.name, "reader", clean=self.clean, listener=self.listener, **options)

    @property
    def prefix(self):
        return self.spellings[0] if self.spellings else ""

    def written(self, topic_filter):
        return self.prefix + topic_filter.removeprefix(self.mount_point)

    def subscribe(self, **properties):
        code = self.client.subscribe(self.written("m/#"), self.qos, **properties)
        assert code == self.qos, f"'{self.name}' got SUBACK {code:#x}"

    def read(self, seconds):
        topic, payload, _, _, properties = self.client.receive(seconds)
        stamps = [pair for pair in properties.get("user_properties", []) if pair[0] in STAMPS]
        topic = self.mount_point + topic.removeprefix(self.prefix)
        return Delivery(topic, payload.decode(), stamps, properties.get("message_expiry"))

    def why(self, **query):
        return self.tenant.api("GET", "/why", client=self.name, **query)


class Quick(Subscriber):
    """A persistent subscriber that acknowledges at once, so that its messages can go directly."""

    clean, excused = False, NO_PREFIX

    def open(self, tenant, is_stalled=False):
        super().open(tenant)
        self.arrivals, is_closing = queue.Queue(), threading.Event()

        def follow():
            while not is_closing.is_set():
                with contextlib.suppress(TimeoutError):
                    self.arrivals.put(Subscriber.read(self, 0.1))

        thread = threading.Thread(target=follow, daemon=True)
        thread.start()
        tenant.callback(thread.join)
        tenant.callback(is_closing.set)

    def read(self, seconds):
        return self.arrivals.get(timeout=seconds)


class Offline(Subscriber):
    clean, is_connected, verdicts = False, False, ("queued",)

    def open(self, tenant, is_stalled=False):
        super().open(tenant)
        self.client.disconnect()
        wait_until(lambda: not tenant.api("GET", f"/sessions/{self.name}")["online"], "the session is offline")

    def resume(self):
        self.connect()


class KeyedGroup(Subscriber):
    def open(self, tenant, is_stalled=False):
        # Otherwise the group keeps a denied message for a later member, and counts no drop.
        definition = {"filter": "m/#", "strategy": "topic[1]", "keepWithoutMembers": False}
        tenant.api("PUT", f"/groups/{self.name}", definition)
        super().open(tenant, is_stalled)


class Replay(Subscriber):
    """Follows the stream live, unless it is stalled. Then it starts at `resume`."""

    is_connected = False
    excused = {"full queue": "A stream trims its oldest messages instead. See test_streams.py.",
               "counted drops": "A message that a reader skips stays in the stream."}

    def open(self, tenant, is_stalled=False):
        self.tenant, self.is_stalled = tenant, is_stalled
        tenant.api("PUT", "/streams/history", {"topics": ["m/#"], "key": "topic[1]", "keep": {"bytes": "4MiB"}})
        wait_until(lambda: tenant.api("GET", "/streams/history")["state"] == "ready", "the stream is ready")
        self.connect()
        if not is_stalled:
            self.subscribe()

    def subscribe(self):
        super().subscribe(user_properties=[("stream-offset", "earliest")])

    def resume(self):
        if self.is_stalled:
            self.subscribe()


class Retained(Subscriber):
    """Subscribes after the entrances have sent."""

    is_connected = False
    excused = NO_PREFIX | {
        "order across topics": "The store keeps only the last message of each topic.",
        "full queue": "The store has the retain quota instead.",
        "counted expiry": "No delivery was pending when the message expired.",
        "why": "`why` follows a new message to existing subscriptions."}

    def open(self, tenant, is_stalled=False):
        self.tenant = tenant

    def resume(self):
        self.connect()
        self.subscribe()

    def select(self, probes):
        return list({probe.level: probe for probe in probes if probe.retain}.values())


class Sink(Receiver):
    definition = {}
    excused = NO_PREFIX | {"read rules": "Rules apply to MQTT clients, and a sink is not one.",
                           "remaining expiry": "A template has no field for it.",
                           "full queue": "A sink has its own limit and policy, and rounds of its own for them."}

    def open(self, tenant, is_stalled=False):
        self.tenant, self.is_stalled, self.arrivals, self.ids = tenant, is_stalled, queue.Queue(), set()
        server = MockServer(self.accept)
        tenant.callback(server.close)
        body = {field: f"${{{field}}}" for field in ("id", "topic", "payload", "tenant")}
        body |= {stamp: f"${{property.{stamp} ?? 'absent'}}" for stamp in STAMPS}
        definition = {"topics": ["m/#"], "http": {"url": server.url, "body": json.dumps(body)}} | self.definition
        self.path = tenant.add_connector("sinks", self.name, definition)
        if is_stalled:
            tenant.api("POST", self.path + "/pause")
            tenant.wait_state(self.path, "paused")

    def accept(self, request):
        """A sink may repeat a message, with the same ID."""
        for item in request.json:
            is_of_other_tenant = self.definition.get("tenant") == "*" and item["tenant"] != self.tenant.name
            if item["id"] not in self.ids and not is_of_other_tenant:
                self.ids.add(item["id"])
                stamps = [(stamp, item[stamp]) for stamp in STAMPS if item[stamp] != "absent"]
                self.arrivals.put(Delivery(item["topic"], item["payload"], stamps, None))
        return 200, {}

    def resume(self):
        if self.is_stalled:
            self.tenant.api("POST", self.path + "/resume")

    def read(self, seconds):
        return self.arrivals.get(timeout=seconds)

    def why(self, **query):
        return self.tenant.api("GET", "/why", sink=self.path.removeprefix("/sinks/"), **query)


def receivers():
    replay, stream = "$replay/history/earliest/-/", "$stream/history/"
    mounted = {"listener": "mounted-readers", "mount_point": "m/"}
    return [
        Subscriber("clean", qos=2, excused=NO_PREFIX),
        Subscriber("online", clean=False, covers=["QueueRole.client"], excused=NO_PREFIX),
        Offline("offline", qos=2, excused=NO_PREFIX),
        Subscriber("share", spellings=["$share/crew/"], covers=["TopicPrefix.share", "PublishOrigin.group"]),
        Subscriber("oshare", spellings=["$oshare/ordered/"], covers=["TopicPrefix.orderedShare"]),
        KeyedGroup("keyed", spellings=["$share/keyed/"], covers=["QueueRole.group"]),
        Subscriber("queue", clean=False, spellings=["$queue/", "$share/$queue/"], covers=["TopicPrefix.queue"]),
        Subscriber("exclusive", spellings=["$exclusive/", "$share/$exclusive/"], covers=["TopicPrefix.exclusive"]),
        Sink("sink", covers=["QueueRole.sink"]),
        Sink("sink-for-all", definition={"tenant": "*"}, covers=["QueueRole.tenantSink"]),
        Sink("partitioned-sink", definition={"partitions": 2},
             excused=Sink.excused | {"order across topics": "Partitions send in parallel."}),
        Replay("replay", spellings=[replay, stream], covers=["TopicPrefix.replay", "QueueRole.stream"]),
        Replay("stream", clean=False, spellings=[stream, replay], covers=["TopicPrefix.stream"]),
        Retained("retained"),
        Offline("mounted-offline", excused=NO_PREFIX, **mounted),
        Subscriber("mounted-share", spellings=["$share/mounted/"], **mounted),
        Replay("mounted-replay", spellings=[replay, stream], **mounted),
        Retained("mounted-retained", **mounted),
    ]


def quick_receivers():
    """A message for more than four queues is stored, so these have a round of their own."""
    return [Quick("quick"), Quick("mounted-quick", listener="mounted-readers", mount_point="m/")]
