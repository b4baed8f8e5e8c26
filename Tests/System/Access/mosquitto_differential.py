#!/usr/bin/env python3
"""Runs seeded random ACL files and requests against mosquitto and Apus, and compares the results.

Each round loads one ACL file into both brokers and plays the same scenario: live, shared, retained and
queued messages, and wills. The brokers must deliver the same messages, give the same SUBACK and
PUBACK verdicts, and keep the same clients connected.

Each round also has pipelined bursts, which mosquitto and Apus with two loops must deliver in the same order across
topics. Exits with 1 at the first difference.
"""

import argparse
import base64
import contextlib
import getpass
import hashlib
import json
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "EndToEnd"))
import mqtt_client  # noqa: E402

PATIENCE_SECONDS = 30
USERS = ["ann", "bob", "site/dev", "two words", "pl+us", "a"]
CLIENT_IDS = ["c1", "c2", "hall/1", "a", "b", "x#y", "ann", "100%"]
LEVELS = ["a", "b", "ann", "c1", "", "100%", "%temp", "x y", "$app"]
# Every client may read SYNC, and the user "sync" may write it. See Run.settle.
SYNC = "zz/sync"
# mosquitto allows a client 20 unfinished QoS 2 publishes.
BURST_LENGTH = 20


@dataclass
class Actor:
    client_id: str
    user: str | None
    version: int
    is_stored: bool
    filters: list
    will: str | None


@dataclass
class Scenario:
    acl: str
    actors: list
    # (index of the actor, topic, QoS) for each phase.
    retained: list
    live: list
    queued: list


def random_filter(rng, extra=()):
    levels = [rng.choice(LEVELS + ["a", "b", "+", "+", "+", *extra]) for _ in range(rng.randint(0, 2))]
    if not levels or rng.random() < 0.6:
        levels.append("#")
    return "/".join(levels) or "+"


def random_rule(rng, keyword):
    topic = random_filter(rng, ["%c", "%u", "%c", "%u", "d%c", "%u%c"] if keyword == "pattern" else ["%c"])
    if rng.random() < 0.06:
        topic = "$share/g/" + topic
    access = rng.choice(["read", "write", "readwrite", "readwrite", "deny", ""])
    if access == "deny" and topic in ("#", "+/#", "+/+", "+/+/#"):
        topic = "a/" + topic  # It would deny SYNC.
    if not access and " " in topic:
        access = "readwrite"
    return " ".join(word for word in (keyword, access, topic) if word)


def random_acl(rng):
    lines = []
    for user in [None, *rng.sample(USERS, len(USERS)), rng.choice(USERS)]:
        lines += [f"user {user}"] if user else []
        lines.append(f"topic read {SYNC}")
        lines += [random_rule(rng, "topic") for _ in range(rng.randint(0, 4))]
        lines += [random_rule(rng, "pattern") for _ in range(rng.choice([0, 0, 1, 2]))]
        lines += rng.choice([[], [""], ["# a comment"]])
    lines += ["user sync", f"topic write {SYNC}"]
    return "".join(line + rng.choice(["\n", "\n", "\r\n", " \n"]) for line in lines)


def random_topic(rng, client_id, user):
    names = [client_id, user or "a", "d" + client_id]
    levels = LEVELS + ["a", "b", "%c"] + [name for name in names if not set(name) & set("+#")] * 2
    return "/".join(rng.choice(levels) for _ in range(rng.randint(1, 3))) or "a"


def random_scenario(seed):
    rng = random.Random(seed)
    actors = []
    for number, client_id in enumerate(rng.sample(CLIENT_IDS, 6)):
        user = rng.choice([None, *USERS])
        filters = sorted({rng.choice(["#", random_filter(rng)]) for _ in range(2)})
        if rng.random() < 0.2:
            # A group of one, since the brokers choose members differently.
            filters = [f"$share/g{number}/" + rng.choice(["#", "a/#", "+/+"])]
        is_stored = number < 2 and not filters[0].startswith("$share")
        will = random_topic(rng, client_id, user) if number == 5 else None
        actors.append(Actor(client_id, user, rng.choice([4, 5]), is_stored, filters, will))

    def publishes(count, first, qos_levels):
        chosen = [rng.randrange(first, len(actors)) for _ in range(count)]
        return [(i, random_topic(rng, actors[i].client_id, actors[i].user), rng.choice(qos_levels)) for i in chosen]

    return Scenario(random_acl(rng), actors, publishes(10, 0, [1]), publishes(40, 0, [0, 1, 2]), publishes(10, 2, [1]))


class Client(mqtt_client.Client):
    """Adds the topic and the payload of each message to `received`, and fails on an unexpected packet."""

    def __init__(self, port: int, actor: Actor, received: set[tuple[str, str]]) -> None:
        self.received = received
        super().__init__(
            f"127.0.0.1:{port}", actor.client_id, user=actor.user, password="secret" if actor.user else None,
            version=actor.version, clean=not actor.is_stored, timeout=PATIENCE_SECONDS,
            # With QoS 1, both brokers queue the will for the offline sessions.
            will=(actor.will, "will") if actor.will else None, will_qos=1)
        if self.code:
            raise ConnectionError(f"CONNACK {self.code:#x} for {actor}")

    def record_message(self) -> None:
        message = self.receive()
        self.received.add((message.topic, message.payload.decode()))

    def expect(self, wanted: int) -> mqtt_client.Reader:
        while True:
            kind, reader = self._read_packet(time.monotonic() + self.timeout)
            if kind == wanted:
                return reader
            if kind != mqtt_client.PUBLISH:
                raise ConnectionError(f"got packet type {kind} with {reader.rest.hex()} instead of {wanted}")
            self.record_message()

    def leave(self, is_clean: bool = True) -> None:
        """Returns when the broker has closed its side."""
        if is_clean:
            self.send(mqtt_client.DISCONNECT)
        self.socket.shutdown(socket.SHUT_WR)
        self.wait_closed()
        self.close()


class Run:
    """Plays a scenario against one broker. `facts` is what the clients observed."""

    def __init__(self, port, scenario):
        self.port, self.actors, self.facts, self.sync_count = port, scenario.actors, set(), 0
        self.received = [set() for _ in self.actors]
        self.clients = {index: self.connect(index) for index in range(len(self.actors))}
        self.sync = Client(port, Actor("sync", "sync", 4, False, [], None), set())
        self.publish("retained", scenario.retained, retain=True)
        for index, client in self.clients.items():
            for topic_filter in [*self.actors[index].filters, SYNC]:
                code = client.subscribe(topic_filter)
                # Deliberate difference: Apus refuses a shared subscription that can deliver nothing.
                if not topic_filter.startswith("$share"):
                    self.facts.add((index, "SUBACK", topic_filter, code))
        self.settle()
        self.publish("live", scenario.live)
        self.settle()
        stored = [index for index in self.clients if self.actors[index].is_stored]
        for index in stored:
            self.clients.pop(index).leave()
        self.publish("queued", scenario.queued)
        self.clients.pop(5).leave(is_clean=False)
        self.clients.update({index: self.connect(index) for index in stored})
        self.settle()

    def connect(self, index):
        return Client(self.port, self.actors[index], self.received[index])

    def publish(self, phase, publishes, retain=False):
        for number, (index, topic, qos) in enumerate(publishes):
            code = self.clients[index].publish(topic, f"{phase} {number} from {index}", qos, retain)
            refusal = code if qos and code >= 0x80 else 0
            self.facts.add((index, "PUBACK", f"{phase} {number} {topic}", refusal))
        for client in self.clients.values():
            client.ping()

    def settle(self):
        """Waits until every client has received a message that was published after all others."""
        self.sync_count += 1
        self.sync.publish(SYNC, str(self.sync_count), 1)
        for client in self.clients.values():
            while (SYNC, str(self.sync_count)) not in client.received:
                client.record_message()
            client.ping()

    def observations(self):
        facts = set(self.facts)
        for index, messages in enumerate(self.received):
            # mosquitto 2.0 replays retained messages to shared subscriptions, against MQTT 5 section 4.8.2.
            is_shared = self.actors[index].filters[0].startswith("$share")
            for topic, payload in messages:
                if topic != SYNC and not (is_shared and payload.startswith("retained")):
                    facts.add((index, "received", topic, payload))
        return facts

    def close(self):
        for client in [self.sync, *self.clients.values()]:
            client.socket.close()


def password_line(user, is_old):
    """An entry of mosquitto 1.x ($6$) or 2.0 ($7$) for the password "secret"."""
    salt = b"twelve bytes"
    if is_old:
        form, digest = "$6$", hashlib.sha512(b"secret" + salt).digest()
    else:
        form, digest = "$7$101$", hashlib.pbkdf2_hmac("sha512", b"secret", salt, 101)
    return f"{user}:{form}{base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}\n"


def start(command, log, is_ready):
    with log.open("w") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output)
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_ready():
        if process.poll() is not None or time.monotonic() > deadline:
            stop(process)
            raise RuntimeError(f"{command[0]} did not start:\n{log.read_text()}")
        time.sleep(0.01)
    return process


def stop(process):
    process.send_signal(signal.SIGKILL)
    process.wait()


def start_apus(program, folder, loops=1):
    ready = folder / "ready.json"
    command = [program, "serve", "--data", folder / "data", "--ready-file", ready]
    for setting in [
        "listeners.tcp=127.0.0.1:0",
        f"loops={loops}",
        # A busy machine must not make Apus shed QoS 0.
        "limits.loopLag=60s",
        "storage=memory",
        "authentication.order=password,anonymous",
        f"authentication.passwordFile={folder}/passwords",
        f"authorisation.file={folder}/acl",
        "authorisation.format=mosquitto",
    ]:
        command += ["--set", setting]
    process = start(command, folder / "apus.log", lambda: ready.exists() and ready.stat().st_size > 0)
    return process, int(json.loads(ready.read_text())["listeners"]["tcp"].rsplit(":", 1)[1])


def start_mosquitto(program, folder):
    # mosquitto cannot listen on port 0, so the kernel chooses a port beforehand.
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    configuration, log = folder / "mosquitto.conf", folder / "mosquitto.log"
    configuration.write_text(
        f"user {getpass.getuser()}\nlistener {port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\n"
        f"password_file {folder}/passwords\nacl_file {folder}/acl\n"
    )
    return start([program, "-c", configuration], log, lambda: " running" in log.read_text()), port


def exit_with_difference(seed, apus):
    sys.exit(f"seed {seed} differs; repeat it with: {sys.argv[0]} --apus {apus} --seed {seed} --rounds 1")


def play(seed, apus, mosquitto):
    """Returns the number of delivered messages; exits if the brokers differ."""
    scenario = random_scenario(seed)
    with tempfile.TemporaryDirectory(prefix="apus-differential-") as name:
        folder, processes, runs = Path(name), [], []
        (folder / "acl").write_bytes(scenario.acl.encode())
        (folder / "passwords").write_text("".join(password_line(user, len(user) == 3) for user in [*USERS, "sync"]))
        try:
            for starter, program in [(start_mosquitto, mosquitto), (start_apus, apus)]:
                process, port = starter(program, folder)
                processes.append(process)
                runs.append(Run(port, scenario))
            # Wills, replays and shared groups are not ordered with the SYNC message.
            deadline = time.monotonic() + 5
            while runs[0].observations() != runs[1].observations() and time.monotonic() < deadline:
                for run in runs:
                    run.settle()
            expected, found = (run.observations() for run in runs)
            problems = [f"only mosquitto: {fact}" for fact in expected - found]
            problems += [f"only Apus: {fact}" for fact in found - expected]
        except (OSError, RuntimeError) as error:
            problems = [f"{program}: {error}"]
        finally:
            for process in processes:
                stop(process)
            for run in runs:
                run.close()
    if problems:
        print(scenario.acl, *enumerate(scenario.actors), *sorted(problems), sep="\n")
        exit_with_difference(seed, apus)
    return sum(fact[1] == "received" for fact in expected)


def random_burst(rng, prefix, qos):
    """Mixes a known topic with new topics and retained messages, which take longer to route."""
    levels = [rng.choice(["known", f"new-{qos}-{number}"]) for number in range(BURST_LENGTH)]
    return [mqtt_client.Message(f"{prefix}/{level}", str(number), qos, rng.random() < 0.25, {})
            for number, level in enumerate(levels)]


def arrival_orders(port, seed):
    """Returns the order in which a burst of each QoS reaches a clean session, a persistent session and a group."""
    rng, prefix, orders = random.Random(seed), f"burst/{seed}", {}
    with contextlib.ExitStack() as stack:
        def connect(name):
            return stack.enter_context(mqtt_client.Client(
                f"127.0.0.1:{port}", f"{name}-{seed}", clean=name != "persistent", timeout=PATIENCE_SECONDS))

        publisher, readers = connect("publisher"), {name: connect(name) for name in ("clean", "persistent", "member")}
        for name, reader in readers.items():
            reader.subscribe(f"$share/g/{prefix}/#" if name == "member" else f"{prefix}/#")
        for qos in rng.sample(range(3), 3):
            publisher.publish_all(random_burst(rng, prefix, qos))
            for name, reader in readers.items():
                orders[f"QoS {qos} to {name}"] = [int(reader.receive().payload) for _ in range(BURST_LENGTH)]
    return orders


def compare_order(seeds, apus, mosquitto):
    """Exits if the brokers differ. This is apart from `play`, whose SYNC could overtake QoS 0 from another loop."""
    with tempfile.TemporaryDirectory(prefix="apus-differential-") as name, contextlib.ExitStack() as stack:
        folder = Path(name)
        (folder / "acl").write_text("topic readwrite burst/#\n")
        (folder / "passwords").write_text(password_line("sync", False))
        process, mosquitto_port = start_mosquitto(mosquitto, folder)
        stack.callback(stop, process)
        process, apus_port = start_apus(apus, folder, loops=2)
        stack.callback(stop, process)
        for seed in seeds:
            expected, found = arrival_orders(mosquitto_port, seed), arrival_orders(apus_port, seed)
            for case in expected:
                if expected[case] != found[case]:
                    print(f"{case}\nmosquitto: {expected[case]}\nApus:      {found[case]}")
                    exit_with_difference(seed, apus)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apus", default=".build/release/apus")
    parser.add_argument("--mosquitto", default=shutil.which("mosquitto") or "/usr/sbin/mosquitto")
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--rounds", type=int, default=200)
    options = parser.parse_args()
    seeds = range(options.seed, options.seed + options.rounds)
    compare_order(seeds, options.apus, options.mosquitto)
    delivered = sum(play(seed, options.apus, options.mosquitto) for seed in seeds)
    print(f"{options.rounds} ACL files, {delivered} messages delivered by both brokers, no difference")


if __name__ == "__main__":
    main()
