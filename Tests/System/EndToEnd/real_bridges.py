"""Runs each bridge section in mosquitto and, imported, in Apus. Both must deliver the same messages."""

import concurrent.futures
import contextlib
import time
import unittest

import harness
from destinations import Mosquitto

SECTIONS = [
    "topic a/# out 1",
    "topic a/# in 1",
    "topic # both 1",
    'topic # both 1 "" site/',
    "topic # out 1 a/ site/a/\ntopic # out 1 b/ other/\ntopic # in 1 c/ site/b/",
    "topic a/# in 1\ntopic b/# in 0\ncleansession true",
    # Without `cleansession`, Apus delivers more: the MQTT 5 bridge of mosquitto 2.0 never keeps its session.
    "topic a/# both 1\nbridge_protocol_version mqttv50\ncleansession true\nlocal_cleansession false",
    "topic a/+ out 1\ntopic b/# in 1\ntry_private false",
    'topic "" out 1 a/1 renamed\ntopic +/1 in 1 from/ site/',
    "topic a/# out 1\ntopic b/# in 1\nbridge_outgoing_retain false\nkeepalive_interval 5",
]
TOPICS = ["a/1", "a/1/deep", "b/1", "site/a/1", "site/b/1"]
STATE = "$SYS/broker/connection/gateway/state"
# No packet says that a message will never cross.
SETTLE_SECONDS = 3


def retained(broker, topic):
    with broker.connect() as client:
        client.subscribe(topic)
        time.sleep(0.3)
        return {(message.topic, message.payload) for message in client.pending()}


def deliveries(section, is_apus):
    """What a persistent subscriber on each side gets, and what each side retains in the end."""
    with contextlib.ExitStack() as stack:
        remote = stack.enter_context(contextlib.closing(Mosquitto()))
        remote.start()
        text = f"connection c\naddress {remote.address}\nremote_clientid gateway\nrestart_timeout 1\n{section}\n"
        if is_apus:
            local = stack.enter_context(harness.Cluster()).start()[0]
            assert local.ctl("sinks", "import", "-", stdin=text).returncode == 0
        else:
            local = stack.enter_context(contextlib.closing(Mosquitto(text)))
            local.start()
        sides, seen = {"local": local, "remote": remote}, set()

        def publish(phase, *names):
            for name in names:
                with sides[name].connect() as client:
                    for topic in TOPICS:
                        client.publish(topic, f"{name} {topic} {phase}")
                    client.publish(f"a/{name}-{phase}", "retained", retain=True)

        def settle():
            informed = [local] if "outgoing_retain" in section else [local, remote]
            harness.wait_until(lambda: all(retained(side, STATE) == {(STATE, b"1")} for side in informed))
            time.sleep(SETTLE_SECONDS)

        for side in sides.values():
            with side.connect("observer", clean=False) as client:
                client.subscribe("#")
        settle()
        for down, up in (("remote", "local"), ("local", "remote")):
            publish(f"before-{down}", *sides)
            settle()
            sides[down].stop()
            time.sleep(1)
            publish(f"without-{down}", up)
            sides[down].start()
            settle()
        for name, side in sides.items():
            with side.connect("observer", clean=False) as client, contextlib.suppress(TimeoutError):
                while True:
                    message = client.receive(timeout=1)
                    seen.add((name, message.topic, message.payload))
            seen |= {(f"retained at {name}", *message) for message in retained(side, "#")}
        return seen


class SectionTests(unittest.TestCase):
    def test_an_imported_bridge_delivers_what_mosquitto_does(self):
        with concurrent.futures.ThreadPoolExecutor(2 * len(SECTIONS)) as pool:
            runs = [[pool.submit(deliveries, section, is_apus) for is_apus in (False, True)] for section in SECTIONS]
        for section, (mosquitto, apus) in zip(SECTIONS, runs, strict=True):
            with self.subTest(section):
                self.assertEqual(mosquitto.result(), apus.result())
