"""The sinks and sources in the manuals of the releases must keep sending the same output.

Each file in Sinks has the cases of one release: a definition, messages as pairs of topic and payload, and the expected
output. In payloads, the surrogates U+DC80 to U+DCFF stand for bytes that are not UTF-8. Add cases; never change one.

0.5.0.json is derived from the manual, tests and code of that release. Its cases `plain-…` have bodies that it sent
unchanged. The later files are recorded: with APUS_BINARY naming the release, `python3 test_sink_output.py FILE` fills
in each missing `expected`.

0.6.0 changed the user property `apus-via` of MQTT bridges, to end circles of bridges. The cases of 0.5.0 with
`ignoredProperty` leave it out, and those of 0.6.0 check it.
"""

import contextlib
import datetime
import json
import re
import sys
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "EndToEnd"))
import destinations  # noqa: E402
import harness  # noqa: E402

Case = dict[str, Any]
# The address for the definition, and a function that returns the output so far.
Receiver = tuple[str, Callable[[], list[Any]]]
# A time this close to the present is that of a publish. The times in the recorded payloads are years older.
RECENT_SECONDS = 600
RETAIN_AS_PUBLISHED = 0x08


def masked(output: Any) -> Any:
    """Replaces IDs and publish times with the name of their format."""
    def recent(match: re.Match[str], seconds: float, name: str) -> str:
        return name if abs(seconds - time.time()) < RECENT_SECONDS else match[0]

    def date(match: re.Match[str]) -> str:
        return recent(match, datetime.datetime.fromisoformat(match[0]).timestamp(), "<time>")

    text = re.sub(r"\b\d{13}-\d+-\d+-\d+", "<id>", json.dumps(output))
    text = re.sub(r'("apus-via", "[\w-]+@)\w+', r"\1<number>", text)
    text = re.sub(r"\d{4}-\d\d-\d\dT[\d:]{8}(\.\d{3}Z|[.\d]*[+-]\d\d:\d\d)", date, text)
    text = re.sub(r"\b\d{10,19}\b", lambda one: recent(one, int(one[0][:10]), f"<time of {len(one[0])} digits>"), text)
    return json.loads(text)


class Bench(contextlib.ExitStack):
    """One node and one destination of each kind. A case's `from` and `to` each name one of them."""

    def start(self) -> None:
        self.cluster = self.enter_context(harness.Cluster())
        self.cluster.write("influx.headers", "Authorization: Token test\n")
        self.cluster.write("postgres.secret", destinations.Postgres.password)
        [self.node] = self.cluster.start(1, {"sinks.secretsDirectory": self.cluster.directory})
        self.web = self.running(destinations.Web())
        self.remote = self.running(destinations.Mosquitto())
        self.kafka = self.running(destinations.Kafka())
        self.database = self.running(destinations.Postgres())
        self.database.run("ALTER DATABASE postgres SET timezone TO 'UTC'")

    def running(self, destination: Any) -> Any:
        self.enter_context(contextlib.closing(destination)).start()
        return destination

    def ctl(self, *arguments: object) -> None:
        done = self.node.ctl(*arguments)
        assert done.returncode == 0, done.stderr

    def receiver(self, case: Case) -> Receiver:
        if case["to"] == "http":
            self.web.accepted.clear()
            return self.web.address, lambda: [
                [one.path, one.headers["Content-Type"], one.headers["Authorization"],
                 one.body.decode(errors="surrogateescape")] for one in self.web.accepted]
        if case["to"] == "kafka":
            return self.kafka.address, lambda: [
                [one["key"], one["payload"], one["headers"], str(one["ts"])]
                for one in self.kafka.records(case["read"])]
        if case["to"] == "postgres":
            self.database.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public; " + case["tables"])
            return self.database.address, lambda: self.database.rows(f"TABLE {case['read']}")
        client = self.enter_context(self.connect(case["to"]))
        assert client.subscribe(case["read"], qos=1 | RETAIN_AS_PUBLISHED) == 1
        received = []

        def messages() -> list[Any]:
            for one in client.pending():
                pairs = one.properties.get("user_properties", [])
                pairs[:] = [pair for pair in pairs if pair[0] != case.get("ignoredProperty")]
                received.append(one._replace(payload=one.payload.decode(errors="surrogateescape")))
            return received
        return (self.kafka if case["from"] == "kafka" else self.remote).address, messages

    def connect(self, broker: str) -> harness.Client:
        return {"apus": self.node, "mosquitto": self.remote}[broker].connect(timeout=harness.PATIENCE_SECONDS)

    def publish(self, case: Case) -> None:
        with self.connect(case["from"]) as client:
            for topic, payload in case["messages"]:
                data = payload.encode(errors="surrogateescape")
                assert client.publish(topic, data, user_properties=[("unit", "W")]) < 0x80

    def play(self, case: Case) -> Any:
        """Returns the output and the number of dead letters, once the connector has handled every message."""
        kind, name = case["connector"].split("/")
        path = f"/{kind}/{name}"
        address, output = self.receiver(case)

        def status() -> dict[str, Any]:
            return self.node.api("GET", path).json

        def is_done() -> bool:
            now = status()
            handled = now["delivered"] + now["filtered"] + now["deadLetters"]
            return handled >= len(case["messages"]) and not now.get("backlog")

        if "prepare" in case:
            self.ctl(*case["prepare"].split())
        if case["from"] == "kafka":
            self.kafka.produce(name, case["messages"])
        self.ctl(kind, "import", self.cluster.write("definition", re.sub(r"localhost:\d+", address, case["yaml"])))
        try:
            harness.wait_until(lambda: status()["state"] == "running", f"{path} runs")
            if case["to"] == "http":
                # The pause puts all messages into one batch, so the requests do not depend on timing.
                self.ctl(kind, "pause", name)
                harness.wait_until(lambda: status()["state"] == "paused", f"{path} is paused")
                self.publish(case)
                self.ctl(kind, "resume", name)
            elif case["from"] != "kafka":
                self.publish(case)
            if kind == "sinks" and case["from"] == "mosquitto":
                harness.wait_until(lambda: len(output()) >= len(case["messages"]), "the inbound messages arrive")
            else:
                harness.wait_until(is_done, f"{path} has handled every message")
            if case["to"] in ("apus", "mosquitto") and "expected" in case:
                # A broker may acknowledge a message before its subscriber has it.
                harness.wait_until(lambda: len(output()) >= len(case["expected"]["output"]), "the messages arrive")
            return masked({"output": output(), "deadLetters": status()["deadLetters"]})
        finally:
            self.node.api("DELETE", path + "?purge=true")


@unittest.skipUnless(destinations.MOSQUITTO and destinations.INITDB and destinations.KCAT, destinations.REMEDY)
class SinkOutputTests(unittest.TestCase):
    maxDiff = None

    def test_released_definitions_send_the_same_output(self) -> None:
        bench = self.enterContext(Bench())
        bench.start()
        played: list[Case] = []
        for file in sorted((HERE / "Sinks").iterdir()):
            for case in json.loads(file.read_text()):
                if case not in played:
                    played.append(case)
                    with self.subTest(f"{file.stem}: {case['connector']} to {case['to']}"):
                        self.assertEqual(bench.play(case), case["expected"])
        self.assertTrue(played)


def write_cases(file: Path, cases: list[Case]) -> None:
    """Writes one field on each line."""
    texts = [",\n ".join(f'"{key}": {json.dumps(value)}' for key, value in case.items()) for case in cases]
    file.write_text("[\n{" + "},\n\n{".join(texts) + "}\n]\n")


def record(file: Path) -> None:
    cases = json.loads(file.read_text())
    with Bench() as bench:
        bench.start()
        for case in cases:
            if "expected" not in case:
                case["expected"] = bench.play(case)
    write_cases(file, cases)


if __name__ == "__main__":
    record(Path(sys.argv[1]))
