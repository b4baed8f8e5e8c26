"""`apus-perf run` against Apus and mosquitto, and through a proxy that tampers with one message."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import threading
import unittest

import certificates
import destinations
import harness
from mqtt_client import Reader

PERF = harness.BINARY + "-perf"
EXAMPLES = harness.ROOT / "Perf/Scenarios"
ECHO = """groups:
  devices:
    count: 4
    subscribe: t/%i
    publish: {topic: t/%i}
    FIELDS
stages:
  - connect: devices
  - {rate: {devices: 50}, duration: 1s}
drain: 3s
"""
FLEET = """drain: {drain}
groups:
  devices: {{count: 4, publish: {{{publish}}}, birth: {{topic: NAME/birth, payload: online}}}}
  backend: {{subscribe: "{subscribe}", {backend}}}
stages: [connect: backend, connect: devices, {stages}]
"""
TRAFFIC = "{rate: {devices: 50}, duration: 1s}"
PAUSE = "{rate: {devices: 0}, duration: 6s}"
UNSTAMPED = "topic: NAME/%i, payload: text"
SHARED = "$share/g/NAME/#"
LOST, NOTHING = "FAILED backend.lost == 0", "FAILED backend.received > 0"


def fleet(stages: str = f"{TRAFFIC}, {PAUSE}, disconnect: backend", publish: str = "topic: NAME/%i",
          subscribe: str = "NAME/#", backend: str = "count: 2", drain: str = "3s") -> str:
    return FLEET.format(stages=stages, publish=publish, subscribe=subscribe, backend=backend, drain=drain)


SCALE_DOWN = fleet(f"{{disconnect: backend, percent: 50}}, {TRAFFIC}", subscribe=SHARED,
                   backend="count: 2, session: persistent") + "thresholds: [backend.connects == 2]\n"
# Scenarios, and how each fails if only the birth messages are delivered.
DEPARTURES = {
    "persistent": (fleet(backend="session: persistent"), LOST),
    "reconnect": (fleet(f"{TRAFFIC}, {PAUSE}, reconnect: backend"), LOST),
    "late-stall": (fleet(f"{TRAFFIC}, {PAUSE}, stall: backend, drop: backend"), LOST),
    "shared": (fleet(subscribe=SHARED), LOST),
    "shared-persistent": (fleet(subscribe=SHARED, backend="count: 2, session: persistent"), LOST),
    "shared-survivor": (fleet(f"{{drop: backend, percent: 50}}, {PAUSE}, {TRAFFIC}", subscribe=SHARED), LOST),
    "scale-down": (SCALE_DOWN, LOST),
    "unstamped": (fleet(TRAFFIC, UNSTAMPED), LOST),
    "unstamped-shared": (fleet(publish=UNSTAMPED, subscribe=SHARED), LOST),
    "varying": (fleet(publish="topic: NAME/%rand_9"), LOST),
    "partial": (fleet(publish="topic: NAME/%rand_2", subscribe="NAME/%i"), NOTHING),
    "qos0": (fleet(publish="topic: NAME/%i, qos: 0"), NOTHING),
    "long-drain": (fleet(drain="1h"), NOTHING),
}
# Scenarios in which a correct broker cannot deliver everything.
EXCUSES = {
    "stalled": fleet(f"stall: backend, {TRAFFIC}, {PAUSE}, drop: backend"),
    "slow": fleet(backend="read: {messages: 1}"),
    "slow-unstamped": fleet(publish=UNSTAMPED, backend="read: {messages: 1}"),
    "download": fleet("broadcast: devices, duration: 6s, drop: backend", "topic: NAME/%i, size: 200KiB",
                      backend="read: {bytes: 8KiB}"),
    "offline": fleet(f"disconnect: backend, {TRAFFIC}, {PAUSE}", backend="session: persistent"),
    "no-member": fleet(f"disconnect: backend, {PAUSE}, {TRAFFIC}, connect: backend, duration: 3s", subscribe=SHARED),
    "stalled-member": fleet(f"{{stall: backend, percent: 50}}, {TRAFFIC}, {PAUSE}, drop: backend", subscribe=SHARED),
    "unstamped-reconnect": fleet(f"{TRAFFIC}, reconnect: backend, {TRAFFIC}", UNSTAMPED),
}


class Proxy(destinations.Port):
    """Replaces the tenth PUBLISH on its way to a subscriber with the result of `change`."""

    def __init__(self, address, change):
        super().__init__()
        self.target, self.change, self.count = address.split(":"), change, 0

    def start(self):
        self.socket.listen(128)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, broker = self.socket.accept()[0], socket.create_connection(self.target)
                for ends in ((client, broker, False), (broker, client, True)):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, target, tampers):
        pending = b""
        with source, contextlib.suppress(OSError):
            while data := source.recv(65536):
                pending += data
                with contextlib.suppress(EOFError):
                    while True:
                        reader = Reader(pending)
                        counts = reader.read("B") >> 4 == 3 and tampers
                        reader.take(reader.read("varint"))
                        packet, pending = pending[:len(pending) - len(reader.rest)], reader.rest
                        self.count += counts
                        target.sendall(self.change(packet) if counts and self.count == 10 else packet)
            target.shutdown(socket.SHUT_WR)


@unittest.skipUnless(os.path.exists(PERF), "apus-perf is not beside the broker")
class ScenarioTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        server = cls.cluster.certificate()
        return certificates.listener("web", server, kind="wss")

    def file(self, fields="", text=ECHO):
        return self.cluster.write("scenario.yaml", text.replace("FIELDS", fields))

    def launch(self, path, *arguments, address=None, **variables):
        process = self.enterContext(subprocess.Popen(
            [PERF, "run", path, "-h", address or self.node.listeners["tcp"], *arguments], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=harness.ENVIRONMENT | variables))
        self.addCleanup(process.kill)
        return process

    def expect(self, process, status, pattern):
        output = process.communicate(timeout=2 * harness.PATIENCE_SECONDS)[0]
        self.assertEqual(process.returncode, status, output)
        self.assertRegex(output, pattern)

    def wait_for_stage(self, process, name):
        self.assertTrue(any(line.startswith(f"-- {name}") for line in process.stdout))

    def test_the_smoke_test_passes_and_its_report_marks_the_stages(self):
        report = self.cluster.directory / "report.html"
        run = self.launch(EXAMPLES / "smoke.yaml", "--report", report, "--pid", str(self.node.process.pid))
        self.expect(run, 0, "passed")
        for words in ("Connections over time", "Memory over time", "reconnect devices", "backend.received &gt; 0"):
            self.assertIn(words, report.read_text())

    @unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
    def test_the_smoke_test_passes_against_mosquitto(self):
        broker = destinations.running(self, destinations.Mosquitto())
        self.expect(self.launch(EXAMPLES / "smoke.yaml", address=broker.address), 0, "passed")

    @unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
    def test_a_broker_may_queue_for_a_member_that_has_left(self):
        broker = destinations.running(self, destinations.Mosquitto())
        strict = SCALE_DOWN.replace("== 2]", "== 2, excused == 0]")
        cases = [(SCALE_DOWN, 0, r"\d+ times: backend: a message was kept"), (strict, 1, "FAILED excused == 0"),
                 (strict.replace("topic: NAME/%i", UNSTAMPED), 1, "FAILED excused == 0")]
        runs = [(self.launch_fleet(f"queueing{number}", text, broker.address, 1), status, words)
                for number, (text, status, words) in enumerate(cases)]
        for run, status, words in runs:
            self.expect(run, status, words)

    def test_nothing_is_excused_if_the_remaining_member_gets_every_message(self):
        text = fleet(f"{{disconnect: backend, percent: 50, duration: 2s}}, {TRAFFIC}", subscribe=SHARED,
                     backend="count: 2, session: persistent, read: {messages: 20}") + "thresholds: [excused == 0]\n"
        self.expect(self.launch_fleet("remaining", text, self.node.listeners["tcp"], 1), 0, "passed")

    def test_the_deliveries_of_a_stage_are_calculated_from_its_publishes(self):
        half = fleet(f"{TRAFFIC}, connect: backend", subscribe=SHARED).replace(
            "[connect: backend", "[{connect: backend, percent: 50}")
        cases = [(fleet(f"{TRAFFIC}, disconnect: backend"), 2), (fleet(TRAFFIC, UNSTAMPED), 2), (half, 1),
                 (fleet(f"stall: backend, {TRAFFIC}"), 0), (fleet(TRAFFIC, subscribe="NAME/1"), 0)]
        for number, (text, copies) in enumerate(cases):
            record = self.cluster.directory / f"forecast{number}.jsonl"
            self.expect(self.launch(self.file(text=text.replace("NAME", record.stem)), "--json", record), 0, "passed")
            stages = json.loads(record.read_text().splitlines()[-1])["stages"][:-1]
            counts = [group["counts"] for stage in stages for group in stage["groups"]]
            accepted = max(count["acknowledged"] for count in counts)
            self.assertEqual(max(count.get("deliveriesMin", 0) for count in counts), copies * max(accepted - 10, 0))

    def test_every_example_is_valid(self):
        users = self.cluster.write("users.csv", "user,password\na,b\n")
        for path in EXAMPLES.iterdir():
            self.expect(self.launch(path, "--dry-run", CREDENTIALS=users, DEVICES="1"), 0, "-- connect")

    def test_one_lost_repeated_or_damaged_message_fails_the_run(self):
        for change, words in [(lambda _: b"", "1 acknowledged and lost"), (lambda packet: packet * 2, "1 duplicates"),
                              (lambda packet: packet[:-2] + b"??", "1 corrupt")]:
            proxy = destinations.running(self, Proxy(self.node.listeners["tcp"], change))
            self.expect(self.launch(self.file(), address=proxy.address), 1, words)

    def test_a_reconnect_of_a_shared_group_hides_no_earlier_loss(self):
        text = ECHO.replace("subscribe: t/%i", "subscribe: $share/g/t/#").replace("count: 4", "count: 1")
        proxy = destinations.running(self, Proxy(self.node.listeners["tcp"], lambda _: b""))
        path = self.file(text=text.replace("drain:", "  - duration: 3s\n  - reconnect: devices\ndrain:"))
        self.expect(self.launch(path, address=proxy.address), 1,
                    r"(?s)message 9 of devices 1, for devices, sent [\d.]+ to .*1 acknowledged and lost")

    def launch_fleet(self, name: str, text: str, address: str, loops: int) -> subprocess.Popen[str]:
        """Its topics and client IDs are its own, so that several can run at once."""
        name = f"{name}-{loops}"
        path = self.cluster.write(f"{name}.yaml", text.replace("NAME", name))
        return self.launch(path, "--prefix", name, "--loops", str(loops), address=address)

    def test_a_broker_that_acknowledges_and_delivers_nothing_fails(self) -> None:
        rules = self.cluster.write("acl", "topic read #\ntopic write +/birth\n")
        options = {"authorisation.format": "mosquitto", "authorisation.file": rules}
        address = self.enterContext(harness.Cluster()).start(1, options)[0].listeners["tcp"]
        runs = [(self.launch_fleet(name, text, address, loops), words)
                for name, (text, words) in DEPARTURES.items() for loops in (1, 2)]
        for run, words in runs:
            with self.subTest(run.args[2].stem):
                self.expect(run, 1, words)

    def test_a_correct_broker_passes_however_its_subscribers_leave(self) -> None:
        texts = EXCUSES | {name: text for name, (text, _) in DEPARTURES.items()}
        for loops in (1, 2):
            runs = [self.launch_fleet(name, text, self.node.listeners["tcp"], loops) for name, text in texts.items()]
            for run in runs:
                with self.subTest(run.args[2].stem):
                    self.expect(run, 0, "passed")

    def test_one_lost_message_without_a_stamp_fails_the_run(self) -> None:
        proxy = destinations.running(self, Proxy(self.node.listeners["tcp"], lambda _: b""))
        run = self.launch_fleet("one", fleet(TRAFFIC, UNSTAMPED, backend=""), proxy.address, 1)
        self.expect(run, 1, ": 1 acknowledged and lost")

    def test_an_ordered_group_fails_unless_its_broker_keeps_each_key_at_one_member(self) -> None:
        text = fleet(f"{{stall: backend, percent: 50}}, {TRAFFIC}, duration: 2s", subscribe="$share/NAME/NAME/#",
                     backend="count: 3, ordered: true")
        # A member that stalls with a birth message counts as busy, and would be sent no numbered one.
        text = text.replace(", birth: {topic: NAME/birth, payload: online}", "")
        for strategy, status, words in [("topic", 0, "passed"), ("balanced", 1, "FAILED backend.violations")]:
            self.node.api("PUT", f"/groups/{strategy}-1", {"filter": f"{strategy}-1/#", "strategy": strategy})
            self.expect(self.launch_fleet(strategy, text, self.node.listeners["tcp"], 1), status, words)

    def test_publishes_without_a_response_are_sent_again_after_a_crash(self):
        port = self.enterContext(contextlib.closing(destinations.Port()))
        node = self.enterContext(harness.Cluster()).start(1, {"listeners.tcp": port.address})[0]
        text = ECHO.replace("drain: 3s", f"  - {{run: kill -STOP {node.process.pid}, duration: 1s}}\ndrain: 60s")
        run = self.launch(self.file("session: persistent", text), address=port.address)
        self.wait_for_stage(run, "drain")
        node.restart(signal.SIGKILL)
        self.expect(run, 0, "passed")

    def test_credentials_come_from_a_file_and_a_refused_login_is_counted(self):
        node = self.enterContext(harness.Cluster()).start(1, {"authentication.order": "store"})[0]
        self.cluster.write("users.csv", node.ctl("users", "generate", "d", "--count", "4", "--tenant", "acme").stdout)
        node.ctl("users", "generate", "acme/d2", "--replace")
        self.expect(self.launch(self.file("credentials: users.csv"), address=node.listeners["tcp"]), 1, ": 1 logins")

    def test_the_tls_group_is_chosen_and_printed(self):
        path = self.file("transport: wss\n    tls: {authorities: server.crt, group: P-384}")
        self.expect(self.launch(path, address=self.node.listeners["web"]), 0, "group secp384r1")

    def end_of(self, text, *arguments, address=None):
        """The `end` line of a run that passes."""
        runs = self.cluster.write("runs.jsonl", "")
        self.expect(self.launch(self.file(text=text), "--json", runs, *arguments, address=address), 0, "passed")
        return json.loads(runs.read_text().splitlines()[-1])

    def test_returning_clients_resume_their_tls_sessions_only_if_asked(self):
        text = """groups:
  devices: {count: 4, transport: wss, tls: {authorities: server.crt}}
stages: [{connect: devices}, {disconnect: devices}, {connect: devices}, {disconnect: devices}, {connect: devices}]
"""
        for flags, resumed in ([], 0), (["--tls-resume"], 8):
            counts = self.end_of(text, *flags, address=self.node.listeners["web"])["groups"][0]["counts"]
            self.assertEqual((counts["connects"], counts["resumedHandshakes"]), (12, resumed))

    def test_a_stage_counts_its_pings_and_has_the_cpu_time_of_a_known_broker(self):
        text = """groups:
  devices: {count: 4, keepAlive: 2s}
stages: [{connect: devices}, {name: idle, duration: 3s}]
thresholds: [devices.pingResponses > 0 during idle, disconnects >= 0]
"""
        self.assertGreater(self.end_of(text, "--pid", str(self.node.process.pid))["stages"][1]["broker_cpu_seconds"], 0)
        self.assertNotIn("broker_cpu_seconds", self.end_of(text)["stages"][1])

    def test_persistent_sessions_stay_only_with_keep_sessions(self):
        text = ECHO.replace("FIELDS", "session: persistent")
        for prefix, flags in ("deleted", []), ("kept", ["--keep-sessions"]):
            self.end_of(text, "--prefix", prefix, *flags)
            self.assertEqual(f"{prefix}-devices-1" in self.node.ctl("sessions", "list").stdout, bool(flags))
        self.end_of(text, "--prefix", "kept")

    def test_an_interrupted_run_prints_its_results(self):
        run = self.launch(self.file(text=ECHO.replace("drain: 3s", "  - duration: 1h")))
        self.wait_for_stage(run, "hold")
        run.send_signal(signal.SIGINT)
        self.expect(run, 130, r"devices +[1-9]")

    def test_a_threshold_or_command_that_fails_sets_the_exit_status(self):
        for line, words in [("thresholds: [devices.sent > 99999]", "FAILED devices.sent"),
                            ("  - run: exit 3", "status 3")]:
            self.expect(self.launch(self.file(text=ECHO.replace("drain: 3s", line))), 1, words)

    def test_a_mistake_is_named_with_its_line(self):
        for fields in ("sesion: clean", "count: 5", "keepAlive: soon", "user: ${UNSET}", "will: {topic: a/+}", "port:"):
            self.expect(self.launch(self.file(fields)), 64, "scenario.yaml:6: ")
