"""The rows of test_matrix.py for the ways in which a message enters the broker."""

import collections
import uuid

from harness import wait_until
from mqtt_client import DISCONNECT, Closed, Message

# A message that every entrance sends on its own topic, m/ENTRANCE/LEVEL. The payload is unique within a round.
Probe = collections.namedtuple("Probe", "level payload retain expiry", defaults=[False, 3600])

FORGED_STAMPS = [("apus-user", "forged"), ("apus-client", "forged"), ("apus-time", "forged")]
USER = "writer"
DISCONNECT_WITH_WILL = b"\x04"
NO_LOGIN = {"publish rules": "Rules apply to MQTT clients, and this publisher is not one."}


class Entrance:
    """`name` is the second level of the row's topics, and its client ID if it has one."""

    qos = 1
    # The names in the source that this row tests. See matrix_coverage.py.
    covers = ()
    # Maps each check that cannot apply to the reason.
    excused = NO_LOGIN
    # Whether a message beyond the retain quota is refused. Otherwise it is delivered, and not retained.
    refuses_beyond_retain_quota = True
    # What becomes of a message whose only receiver is full: "refused", "dropped" or "waits".
    at_full_group = at_full_sink = "refused"
    prefix = ""

    def __init__(self, name, **fields):
        self.name = name
        for field, value in fields.items():
            assert hasattr(self, field), field
            setattr(self, field, value)

    @property
    def has_login(self):
        return "publish rules" not in self.excused

    def open(self, tenant):
        self.tenant = tenant

    def topic(self, level):
        return f"m/{self.name}/{level}"

    def send(self, probes):
        """Returns False if the broker tells the publisher of a refusal."""
        return all([self.send_one(probe) for probe in probes])

    def send_burst(self, probes):
        """Like `send`, in the way that is most likely to reorder messages."""
        return self.send(probes)

    def message(self, probe):
        properties = {"message_expiry": probe.expiry, "user_properties": FORGED_STAMPS}
        return Message(self.prefix + self.topic(probe.level), probe.payload, self.qos, probe.retain, properties)


class Publisher(Entrance):
    version, clean, excused = 5, True, {}

    def open(self, tenant):
        super().open(tenant)
        self.connect()

    def connect(self, **options):
        self.client = self.tenant.connect(self.name, USER, version=self.version, clean=self.clean, **options)

    def send(self, probes):
        try:
            codes = self.client.publish_all([self.message(probe) for probe in probes])
            self.client.ping()
        except Closed:
            self.connect()
            return False
        return all(code < 0x80 for code in codes)


class Will(Publisher):
    refuses_beyond_retain_quota = False
    at_full_group = at_full_sink = "dropped"

    def send(self, probes):
        return all([self.publish_and_leave([], probe) for probe in probes])

    def send_burst(self, probes):
        """Every fourth message is a will, between the publishes of its own connection and those of the next."""
        parts = [probes[start:start + 4] for start in range(0, len(probes), 4)]
        return all([self.publish_and_leave(part[:-1], part[-1]) for part in parts])

    def publish_and_leave(self, probes, last):
        topic, payload, qos, retain, properties = self.message(last)
        self.connect(will=(topic, payload, properties), will_qos=qos, will_retain=retain)
        is_accepted = super().send(probes)
        self.client.send(DISCONNECT, DISCONNECT_WITH_WILL)
        self.client.wait_closed()
        return is_accepted


class Mounted(Publisher):
    """Its listener gives it the mount point m/NAME/, which it leaves out of its topics."""

    def connect(self, **options):
        super().connect(listener="mounted-writers", **options)

    def message(self, probe):
        return super().message(probe)._replace(topic=self.prefix + probe.level)


class MountedWill(Mounted, Will):
    pass


class API(Entrance):
    has_key = False

    def body(self, probe):
        return {"tenant": self.tenant.name, "topic": self.prefix + self.topic(probe.level), "payload": probe.payload,
                "qos": self.qos, "retain": probe.retain, "messageExpiryInterval": probe.expiry,
                "userProperties": [{"name": name, "value": value} for name, value in FORGED_STAMPS]}

    def post(self, path, body, statuses):
        headers = {"Idempotency-Key": str(uuid.uuid4())} if self.has_key else {}

        def attempt():
            """A request with a key is repeated if it, or a message of its batch, has timed out."""
            response = self.tenant.node.api("POST", path, body, headers=headers)
            errors = [result.get("error", {}).get("status") for result in response.json.get("results", [])]
            return None if self.has_key and {503, 504} & {response.status, *errors} else response

        response = wait_until(attempt, f"POST {path} has a result")
        assert response.status in statuses, response
        return response

    def send_one(self, probe):
        return self.post("/publish", self.body(probe), (200, 429)).status == 200


class Batch(API):
    def send(self, probes):
        return not self.post("/publish/batch", {"messages": list(map(self.body, probes))}, (200,)).json["failed"]


class Request(API):
    def send_one(self, probe):
        """Nobody replies. The timeout ends only the wait for a reply, and not the publish."""
        response = self.post("/request", self.body(probe) | {"timeoutSeconds": 0.001}, (504, 429))
        return response.json["code"] in ("noReply", "noMatchingSubscribers")


class BifroMQ(Entrance):
    def send_one(self, probe):
        """In this API, retaining a message and delivering it are separate requests."""
        return (not probe.retain or self.post("/retain", probe)) and self.post("/pub", probe)

    def post(self, path, probe):
        headers = {"tenant_id": self.tenant.name, "topic": self.topic(probe.level), "client_type": "matrix",
                   "qos": self.qos, "expiry_seconds": probe.expiry}
        response = self.tenant.node.request("POST", path, probe.payload, headers=headers)
        assert response.status == 200 or response.text in ("EXCEED_LIMIT", "BACK_PRESSURE_REJECTED"), response
        return response.status == 200


class Connector(Entrance):
    """Publishes what the client `feeder` gives it."""

    refuses_beyond_retain_quota = False
    at_full_group = at_full_sink = "waits"

    def send(self, probes):
        return not any(self.feeder.publish_all([self.message(probe) for probe in probes]))


class Source(Connector):
    """Another tenant of the same node stands in for the remote broker."""

    def open(self, tenant):
        super().open(tenant)
        remote = tenant.name + "-remote"
        login = {"address": tenant.node.listeners["tcp"], "user": f"{remote}/bridge", "clientID": "bridge"}
        login |= tenant.source_login
        tenant.add_connector("sources", self.name, {"topics": ["m/#"], "where": "topic != 'm'", "mqtt": login})
        self.feeder = tenant.connect("feeder", tenant=remote)
        wait_until(lambda: self.feeder.publish("m") == 0, "the source has subscribed")


class Republisher(Connector):
    prefix = "in/"

    def open(self, tenant):
        """A retain quota would refuse the feeder's retained messages, so under one the sink sets the flag itself."""
        super().open(tenant)
        self.sets_retain = "TotalRetainMessageSpaceBytes" in tenant.settings
        target = {"topic": "${topic[1:]}"} | ({"retain": True} if self.sets_retain else {})
        tenant.add_connector("sinks", self.name, {"topics": ["in/#"], "republish": target})
        self.feeder = tenant.connect("feeder")

    def message(self, probe):
        return super().message(probe._replace(retain=probe.retain and not self.sets_retain))


def entrances():
    mqtt3 = {"at_full_group": "dropped", "at_full_sink": "waits",
             "excused": {"expiry": "MQTT 3.x has no Message Expiry Interval."}}
    delayed = {"prefix": "$delayed/0/", "refuses_beyond_retain_quota": False, "at_full_group": "dropped",
               "at_full_sink": "waits"}
    keyed = {"has_key": True, "refuses_beyond_retain_quota": False, "at_full_sink": "waits"}
    by_time = {"order across topics": "Delayed messages are ordered by their time, within a topic."}
    return [
        Publisher("mqtt31", version=3, covers=["ProtocolVersion.v31"], **mqtt3),
        Publisher("mqtt311", version=4, covers=["ProtocolVersion.v311"], **mqtt3),
        Publisher("qos0", qos=0, covers=["PublishOrigin.none"], refuses_beyond_retain_quota=False,
                  excused={"waiting": "QoS 0 passes the queue of a connected client.",
                           "queue limit": "QoS 0 has a separate limit, so it can enter a queue that is full."}),
        Publisher("qos1", covers=["ProtocolVersion.v5", "PublishOrigin.session", "PublishOrigin.batch"]),
        Publisher("qos2", qos=2),
        Publisher("qos2-persistent", qos=2, clean=False, covers=["PublishOrigin.outbox"],
                  refuses_beyond_retain_quota=False, at_full_sink="waits"),
        Will("will"),
        Will("will-persistent", clean=False),
        Publisher("delayed", covers=["TopicPrefix.delayed", "QueueRole.delayed"], **delayed, excused=by_time),
        Mounted("mounted"),
        MountedWill("mounted-will"),
        Mounted("mounted-delayed", **delayed, excused=by_time),
        API("api", covers=["PublishOrigin.admin", "PublishEndpoint.swift"]),
        API("api-key", covers=["QueueRole.apiPublisher"], **keyed),
        API("api-delayed", **delayed, excused=NO_LOGIN | by_time),
        Batch("batch", covers=["BatchEndpoint.swift"]),
        Batch("batch-key", **keyed,
              excused=NO_LOGIN | {"order across topics": "A batch with a key stores its topics in parallel."}),
        BifroMQ("bifromq", covers=["BifroMQMessages.swift"]),
        Request("request", covers=["RequestEndpoint.swift"]),
        Source("source", covers=["LocalPublish.swift"]),
        Republisher("republish", covers=["LocalPublish.swift"]),
    ]
