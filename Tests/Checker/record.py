#!/usr/bin/python3
"""Drives clients at random against any MQTT broker and writes the history for check-history.

    record.py --nodes 127.0.0.1:1883[,HOST:PORT...] --out FILE [--seed N] [--seconds S]
              [--clients N] [--rate OPERATIONS_PER_SECOND] [--disjoint] [--keepers N]
              [--fault COMMAND --every S | --told] [--calm S] [--limbo S]
              [--faultless] [--varied] [--steady N]

One thread serves all clients, so the order of the events is the order in which they happened. Every
connection of a client goes to a node chosen at random. A fault is a shell command (kill, restart,
cut a link …) that must have mended what it broke when it ends; in the last `calm` seconds none begins. A node
that stood still may read a CONNECT when its client has long gone: `limbo` seconds later at the latest, and until then
nobody knows what the session holds, so that a run without a longer calm judges few losses. At the end every client is
connected, publishes once more, and the run waits until nothing arrives any longer.

With `--told` somebody else makes the faults, and writes 1 to the standard input before each and 0 behind it; the run
ends `calm` seconds after that input. Losses are judged for subscriptions that last until the end, which few random ones do:
`keepers` are further stored sessions that subscribe to everything once and keep it.

`--faultless` declares that the broker has no faults, which lets the checker apply I14. `--varied` adds unusual topics, and
the subscription options and identifiers of MQTT 5. `steady` clients are further clients that never disconnect or
unsubscribe. They subscribe to each filter at most once, at a random time, so that every later message is checked for them.

Needs Debian's python3-paho-mqtt (1.6) or its successor.
"""
import argparse
import os
import random
import select
import socket
import subprocess
import sys
import time
import zlib

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.subscribeoptions import SubscribeOptions

NEVER = 0xFFFFFFFF  # session expiry of MQTT 5 that has no end
KEEP_ALIVE = 5
TOPICS = ["a/1", "a/2", "b/1", "b/2", "c", "s/1", "s/2"]
FILTERS = ["a/1", "a/2", "b/1", "a/+", "b/#", "+/2", "c", "will/#", "#"]
GROUPS = ["$share/g1/a/+", "$share/g2/b/#", "$share/g3/s/+"]
# With --disjoint: no two that match the same topic.
DISJOINT_FILTERS = ["a/+", "b/#", "c", "will/#"]
DISJOINT_GROUPS = ["$share/g3/s/+"]
# With --varied: empty levels, a space, a letter outside ASCII, and the parent of a `#`.
VARIED_TOPICS = ["b", "/2", "a/", "b//x y", "b/\u00e9/2"]
VARIED_FILTERS = ["+", "+/+", "/#", "b/+/+", "+/\u00e9/#", "b//x y"]
# The properties that a broker forwards unchanged.
FORWARDED = ["PayloadFormatIndicator", "ContentType", "ResponseTopic", "CorrelationData", "UserProperty"]


def digest(data):
    return f"{zlib.crc32(data):08x}"


def properties_digest(properties):
    return digest(repr([getattr(properties, name, None) for name in FORWARDED]).encode())


class History:
    """Writes events; knows which messages belong to this run."""

    def __init__(self, path, run):
        self.file = open(path, "w", encoding="utf-8")
        self.file.write("apus-history 1\n")
        self.begin = time.monotonic_ns()
        self.run = run
        self.ids = 0
        self.connections = 0
        self.counts = {}

    def write(self, connection, verb, *words, **keys):
        now = (time.monotonic_ns() - self.begin) // 1000
        fields = [str(now), str(connection), verb, *map(str, words)]
        for key, value in keys.items():
            if value is None or value is False or value == 0 and key not in ("clean", "retained"):
                continue
            fields.append(f"{key.replace('_', '-')}={escaped(value)}")
        self.file.write(" ".join(fields) + "\n")
        self.counts[verb] = self.counts.get(verb, 0) + 1

    def id(self, letter):
        self.ids += 1
        return f"{letter}{self.ids}"

    def payload(self, message, size=0):
        return f"{self.run} {message} ".encode() + random.Random(message).randbytes(size // 2).hex().encode()

    def message(self, payload):
        """The id in a payload, or None if it is from another run."""
        words = payload.split(b" ", 2)
        return words[1].decode() if len(words) == 3 and words[0] == self.run.encode() else None


def escaped(value):
    if value is True:
        return "1"
    return "".join(f"%{ord(c):02X}" if c <= " " or c in "%=\x7f" else c for c in str(value))


class Client:
    """A client id with one paho client, which keeps the state of a stored session."""

    def __init__(self, history, name, nodes, rng, version, kind):
        self.history, self.name, self.nodes, self.rng = history, name, nodes, rng
        self.version, self.kind = version, kind
        self.connection = 0
        self.is_up = False
        self.is_connecting = False
        self.leaving = None  # the DISCONNECT that is on its way
        self.pending = {}  # packet id: (id, verb)
        self.published = {}  # packet id: message
        self.filters = []
        self.is_keeper = False
        self.is_steady = False
        self.is_varied = False
        self.keep_alive = KEEP_ALIVE
        self.has_subscribed = False
        self.last_seen = time.monotonic()
        self.paho = None
        self.make()

    def make(self):
        """A new paho client: nothing is left of the old session on this side."""
        options = {}
        if hasattr(mqtt, "CallbackAPIVersion"):
            options["callback_api_version"] = mqtt.CallbackAPIVersion.VERSION1
        if self.version == mqtt.MQTTv311:
            options["clean_session"] = self.kind == "transient"
        self.published.clear()
        self.paho = mqtt.Client(client_id=self.name, protocol=self.version, **options)
        self.paho.max_inflight_messages_set(0)
        self.paho.on_connect = self.on_connect
        self.paho.on_disconnect = self.on_disconnect
        self.paho.on_subscribe = self.on_subscribe
        self.paho.on_unsubscribe = self.on_unsubscribe
        self.paho.on_publish = self.on_publish
        self.paho.on_message = self.on_message
        self.paho._packet_handle = self.handle_packet

    # What the client does

    def keep_releases(self):
        """paho 1.6 forgets with a second failed connect that a PUBREL is owed, and publishes anew."""
        for message in self.paho._out_messages.values():
            if message.state == mqtt.mqtt_ms_resend_pubrel:
                message.state = mqtt.mqtt_ms_wait_for_pubcomp

    def connect(self):
        is_stored = self.kind == "stored"
        if not is_stored:
            self.make()
        self.history.connections += 1
        self.connection = self.history.connections
        will = self.set_will()
        self.history.write(
            self.connection, "connect", client=self.name, clean=0 if is_stored else None,
            expiry="never" if is_stored else None, keepalive=self.keep_alive, **will)
        host, port = self.rng.choice(self.nodes)
        options = {}
        if self.version == mqtt.MQTTv5:
            options["clean_start"] = not is_stored
            options["properties"] = Properties(PacketTypes.CONNECT)
            options["properties"].SessionExpiryInterval = NEVER if is_stored else 0
        self.keep_releases()
        try:
            self.paho.connect(host, port, keepalive=self.keep_alive, **options)
            self.is_connecting = True
        except OSError:
            # Without a socket no CONNECT has left.
            self.history.write(self.connection, "refused")
            self.connection = 0
        self.last_seen = time.monotonic()

    def set_will(self):
        self.paho.will_clear()
        if self.rng.random() < 0.5:
            return {}
        will = self.history.id("w")
        self.paho.will_set(f"will/{self.name}", self.history.payload(will), qos=1)
        return {"will": will, "will_topic": f"will/{self.name}", "will_qos": 1}

    def subscribe(self, filter, qos):
        operation = self.history.id("s")
        keys, arguments = self.subscription_options(filter, qos)
        self.history.write(self.connection, "subscribe", operation, filter=filter, qos=qos, **keys)
        _, packet = self.paho.subscribe(filter, **arguments)
        if self.connection:  # sending may have found its end
            self.pending[packet] = (operation, qos)
        if filter not in self.filters:
            self.filters.append(filter)

    def subscription_options(self, filter, qos):
        """Returns the keys of the event, and the arguments of paho's `subscribe`."""
        if not self.is_varied or self.version != mqtt.MQTTv5:
            return {}, {"qos": qos}
        no_local = self.rng.random() < 0.2 and not filter.startswith("$share/")
        as_published = self.rng.random() < 0.3
        # For a client's own retained message, No Local and Retain Handling 0 contradict each other
        # ([MQTT-3.8.3-3], [MQTT-3.3.1-9]), so the two are not combined.
        wants_retained = self.rng.random() < 0.8 and not no_local
        options = SubscribeOptions(qos, no_local, as_published, retainHandling=0 if wants_retained else 2)
        properties, identifier = Properties(PacketTypes.SUBSCRIBE), None
        if self.rng.random() < 0.7:
            # Each length of the variable byte integer is equally likely.
            properties.SubscriptionIdentifier = identifier = self.rng.randrange(1, 128 ** self.rng.randint(1, 4))
        keys = {
            "no_local": no_local, "as_published": as_published, "retained": None if wants_retained else 0,
            "identifier": identifier}
        return keys, {"options": options, "properties": properties}

    def publish_properties(self, message):
        if self.version != mqtt.MQTTv5 or self.rng.random() < 0.5:
            return None
        values = [1, f"text/{message}", f"reply/{message}", message.encode(), [("k", message), ("a", ""), ("k", "2")]]
        properties = Properties(PacketTypes.PUBLISH)
        for name, value in zip(FORWARDED, values):
            if self.rng.random() < 0.5:
                setattr(properties, name, value)
        return properties

    def unsubscribe(self, filter):
        operation = self.history.id("u")
        self.history.write(self.connection, "unsubscribe", operation, filter=filter)
        _, packet = self.paho.unsubscribe(filter)
        if self.connection:
            self.pending[packet] = (operation, 0)
        if filter in self.filters:
            self.filters.remove(filter)

    def publish(self, topic, qos, retain):
        message = self.history.id("m")
        is_empty = retain and self.rng.random() < 0.2
        payload = b"" if is_empty else self.history.payload(message, self.rng.choice([0, 0, 300]))
        properties = self.publish_properties(message)
        self.history.write(
            self.connection, "publish", message, topic=topic, qos=qos, retain=retain,
            empty=is_empty, payload=digest(payload), properties=properties_digest(properties))
        sent = self.paho.publish(topic, payload, qos, retain, properties)
        if qos:
            self.published[sent.mid] = message

    def disconnect(self):
        """In good order: sends DISCONNECT and reads on until the broker closes.

        Paho would close at once; if something lies unread then, the system resets the connection,
        and the broker may lose the DISCONNECT. Mosquitto may lose it behind a half-close, too.
        """
        if self.paho.want_write():
            return
        self.leaving = self.history.id("d")
        self.history.write(self.connection, "disconnect", self.leaving)
        self.is_up = False
        self.last_seen = time.monotonic()
        try:
            self.paho.socket().send(b"\xe0\x00")
        except OSError:
            pass  # the end of the connection is found by reading

    @property
    def is_patient(self):
        """Whether a broker that has not answered a DISCONNECT is still waited for."""
        return time.monotonic() <= self.last_seen + self.keep_alive

    def drain(self, is_quiet):
        """Throws away what comes behind a DISCONNECT. Its end is the answer, unless a fault was near or
        the end is our own."""
        try:
            if self.paho.socket().recv(1 << 16):
                return
            answer = "ok" if is_quiet and self.is_patient else "unknown"
        except BlockingIOError:
            return
        except OSError:
            answer = "unknown"
        self.history.write(self.connection, answer, self.leaving)
        self.leaving = None
        self.paho.loop_read()  # finds the end, too

    def fail(self):
        """The connection ends without DISCONNECT: nothing more may be sent on it."""
        self.history.write(self.connection, "abort")
        self.is_up = False
        try:
            self.paho.socket().shutdown(socket.SHUT_RDWR)
        except OSError:
            pass  # the broker was faster

    def close(self):
        if self.connection:
            self.history.write(self.connection, "closed")
        self.connection, self.is_up, self.is_connecting = 0, False, False
        self.leaving = None
        self.pending.clear()
        self.last_seen = time.monotonic()

    # What it sees

    def on_connect(self, client, data, flags, code, properties=None):
        self.is_connecting = False
        self.last_seen = time.monotonic()
        refused = code.is_failure if hasattr(code, "is_failure") else int(
            getattr(code, "value", code)) != 0
        if refused:
            self.history.write(self.connection, "refused")
            self.connection = 0
            return
        self.is_up = True
        present = flags["session present"] if isinstance(flags, dict) else flags.session_present
        self.history.write(self.connection, "connected", resumed=bool(present))
        if not present:
            self.filters = []

    def on_disconnect(self, client, data, code, properties=None):
        if self.connection:
            self.close()

    def on_subscribe(self, client, data, packet, granted, properties=None):
        operation, asked = self.pending.pop(packet)
        qos = int(getattr(granted[0], "value", granted[0]))
        self.last_seen = time.monotonic()
        self.has_subscribed |= qos <= 2
        if qos > 2:
            self.history.write(self.connection, "fail", operation)
        elif qos == asked:
            self.history.write(self.connection, "ok", operation)
        else:
            self.history.write(self.connection, "ok", operation, qos=str(qos))

    def on_unsubscribe(self, client, data, packet, *rest):
        operation, _ = self.pending.pop(packet)
        self.last_seen = time.monotonic()
        is_refused = bool(rest) and rest[-1].value >= 0x80
        self.history.write(self.connection, "unknown" if is_refused else "ok", operation)

    def handle_packet(self):
        """paho 1.6 reports a refused publish as a success. Some subscribers may have the message."""
        kind, body = self.paho._in_packet["command"] & 0xF0, self.paho._in_packet["packet"]
        if kind in (mqtt.PUBACK, mqtt.PUBREC) and len(body) > 2 and body[2] >= 0x80:
            message = self.published.pop(body[0] << 8 | body[1], None)
            if message:
                self.last_seen = time.monotonic()
                self.history.write(self.connection, "unknown", message)
        return mqtt.Client._packet_handle(self.paho)

    def on_publish(self, client, data, packet):
        message = self.published.pop(packet, None)
        if message:
            self.last_seen = time.monotonic()
            self.history.write(self.connection, "ok", message)

    def on_message(self, client, data, message):
        """For QoS 2 paho calls this once the message is released."""
        self.last_seen = time.monotonic()
        number = self.history.message(message.payload)
        if number is None:
            return
        properties = getattr(message, "properties", None)
        self.history.write(
            self.connection, "deliver", number, topic=message.topic, qos=message.qos,
            retain=bool(message.retain), dup=bool(message.dup) and message.qos < 2,
            payload=digest(message.payload),
            properties=properties_digest(properties) if self.version == mqtt.MQTTv5 else None,
            identifiers=",".join(map(str, getattr(properties, "SubscriptionIdentifier", []))) or None)
        if message.qos:
            self.history.write(self.connection, "ack", number)

    def unanswered(self):
        return len(self.pending) + len(self.published)


class Run:
    def __init__(self, options):
        self.options = options
        self.rng = random.Random(options.seed)
        nodes = [(n.rsplit(":", 1)[0], int(n.rsplit(":", 1)[1])) for n in options.nodes.split(",")]
        self.history = History(options.out, f"r{options.seed}-{os.getpid()}-{time.time_ns()}")
        self.filters = DISJOINT_FILTERS if options.disjoint else FILTERS
        self.groups = DISJOINT_GROUPS if options.disjoint else GROUPS
        self.topics = TOPICS + VARIED_TOPICS * options.varied
        self.filters = self.filters + VARIED_FILTERS * (options.varied and not options.disjoint)
        self.clients = []
        for number in range(options.clients + options.keepers + options.steady):
            version = mqtt.MQTTv5 if number % 2 else mqtt.MQTTv311
            is_steady = number >= options.clients + options.keepers
            is_keeper = number >= options.clients and not is_steady
            kind = "stored" if is_keeper or number % 4 < 2 else "transient"
            name = f"{kind}-{number}-{os.getpid()}"
            client = Client(self.history, name, nodes, self.rng, version, kind)
            # A filter that ever had QoS 0 proves no loss.
            client.asks = [0, 1, 1, 2] if number % 3 == 0 else [1, 1, 2]
            client.is_keeper, client.is_steady = is_keeper, is_steady
            client.is_varied = options.varied and not is_keeper
            if options.faultless:
                # A busy machine must not make either side close a connection.
                client.keep_alive = 60
            self.clients.append(client)
        self.end = float("inf") if options.told else time.monotonic() + options.seconds
        self.fault = None
        self.fault_ended = 0
        self.faults = 0
        self.next_fault = time.monotonic() + options.every

    # One step of everything

    def turn(self, timeout):
        """Lets every client read, write and look at its clock."""
        sockets = {c.paho.socket(): c for c in self.clients if c.paho.socket()}
        writing = [s for s, c in sockets.items() if c.paho.want_write()]
        readable, writable, _ = select.select(list(sockets), writing, [], timeout)
        # Before any socket is read: what a fault does must not be seen earlier than the fault.
        self.hear_of_faults()
        for sock in writable:
            if sockets[sock].paho.socket() is sock:
                sockets[sock].paho.loop_write()
        for sock in readable:
            client = sockets[sock]
            if client.leaving:
                client.drain(self.fault is None and self.fault_ended + 1 < time.monotonic())
            elif client.paho.socket() is sock:
                client.paho.loop_read()
        for client in self.clients:
            if client.leaving:
                if not client.is_patient:
                    client.fail()
                continue
            if client.paho.socket():
                client.paho.loop_misc()
            elif client.connection:
                client.close()

    def hear_of_faults(self):
        while self.end == float("inf") and select.select([0], [], [], 0)[0]:
            word, now = os.read(0, 1), time.monotonic()
            if word == b"1":
                self.fault, self.faults = "told", self.faults + 1
            else:
                self.fault, self.fault_ended = None, now
            if not word:
                self.end = now + self.options.calm

    def serve_fault(self):
        now = time.monotonic()
        if self.fault is not None and self.fault.poll() is not None:
            self.fault, self.fault_ended = None, now
            self.next_fault = now + self.options.every
        if self.options.fault and self.fault is None and now >= self.next_fault:
            self.fault = subprocess.Popen(self.options.fault, shell=True)
            self.faults += 1

    def operate(self):
        client = self.rng.choice(self.clients)
        if not client.is_up:
            self.revive(client)
            return
        chance = self.rng.random()
        if client.is_keeper and chance < 0.96:
            if not client.has_subscribed and not client.pending:
                client.subscribe("#", 2)
        elif chance < 0.80 and client.unanswered() < 50:
            client.publish(
                self.rng.choice(self.topics), self.rng.choice([0, 1, 1, 2]), self.rng.random() < 0.1)
        elif client.is_steady:
            filter = self.rng.choice(self.filters)
            if chance > 0.95 and filter not in client.filters:
                client.subscribe(filter, self.rng.choice([0, 1, 2]))
        elif chance < 0.93:
            filters = self.groups if self.rng.random() < 0.2 else self.filters
            client.subscribe(self.rng.choice(filters), self.rng.choice(client.asks))
        elif chance < 0.96 and client.filters:
            client.unsubscribe(self.rng.choice(client.filters))
        elif chance < 0.98:
            client.disconnect()
        elif chance < 0.99:
            client.fail()

    def run(self):
        pause = 1 / self.options.rate
        due = time.monotonic()
        if self.options.limbo or self.options.faultless:
            bounds = {"limbo": self.options.limbo, "faultless": self.options.faultless}
            if self.options.fault or self.options.told:
                bounds["fence"] = self.options.limbo
            self.history.write(0, "bounds", **bounds)
        while time.monotonic() < self.end or self.fault is not None:
            if not self.options.told:
                self.serve_fault()
            now = time.monotonic()
            if now >= self.end - self.options.calm:
                self.options.fault = None
            while due <= now:
                self.operate()
                due += pause
            self.turn(max(0, min(due - time.monotonic(), 0.05)))
        is_settled = self.settle()
        print(
            f"seed {self.options.seed}: {self.history.connections} connections, "
            f"{self.faults} faults, {'settled' if is_settled else 'NOT SETTLED'}, "
            + ", ".join(f"{n} {verb}" for verb, n in sorted(self.history.counts.items())))
        self.history.file.close()
        return 0 if is_settled else 1

    # The end

    def settle(self):
        """Everybody comes back, new readers ask for what is retained, one more round is sent."""
        limit = time.monotonic() + self.options.patience
        if not self.reach(limit, self.all_up):
            return False
        for client in self.clients:
            if client.kind == "transient" and not client.is_steady:
                for filter in DISJOINT_FILTERS if self.options.disjoint else ["#"]:
                    client.subscribe(filter, 1)
        if not self.reach(limit, self.all_answered):
            return False
        for client in self.clients:
            client.publish(self.rng.choice(TOPICS), 1, False)
        # A will comes at the latest when the keep-alive of a lost connection is over.
        # Without faults, the broker sees every connection close at once.
        quiet = 6 if self.options.faultless else KEEP_ALIVE * 1.5 + 6
        if not self.reach(limit, lambda: self.all_answered() and self.is_quiet(quiet)):
            return False
        self.history.write(0, "settled")
        return True

    def reach(self, limit, is_reached):
        while time.monotonic() < limit:
            for client in self.clients:
                self.revive(client)
            self.turn(0.05)
            if is_reached():
                return True
        return False

    def revive(self, client):
        """Connects a client that has been without a connection for a moment."""
        if not client.connection and time.monotonic() > client.last_seen + 0.1:
            client.connect()

    def all_up(self):
        return all(client.is_up for client in self.clients)

    def all_answered(self):
        return self.all_up() and not any(client.unanswered() for client in self.clients)

    def is_quiet(self, seconds):
        return all(time.monotonic() > client.last_seen + seconds for client in self.clients)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--nodes", required=True)
    parser.add_argument("--out", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--clients", type=int, default=12)
    parser.add_argument("--rate", type=float, default=500)
    parser.add_argument("--disjoint", action="store_true", help="no overlapping subscriptions")
    parser.add_argument("--fault", metavar="COMMAND")
    parser.add_argument("--every", type=float, default=5)
    parser.add_argument("--told", action="store_true", help="faults are told on the standard input")
    parser.add_argument("--keepers", type=int, default=0)
    parser.add_argument("--steady", type=int, default=0, help="further clients that stay connected and subscribed")
    parser.add_argument("--varied", action="store_true", help="unusual topics, and MQTT 5 subscription options")
    parser.add_argument("--faultless", action="store_true", help="the broker has no faults; enables I14")
    parser.add_argument("--calm", type=float, default=0)
    parser.add_argument("--limbo", type=int)
    parser.add_argument("--patience", type=float, default=60)
    return Run(parser.parse_args()).run()


if __name__ == "__main__":
    sys.exit(main())
