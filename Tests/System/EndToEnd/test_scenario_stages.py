"""`apus-perf run`: results by stage and kind of message, the search for the capacity, and runs that cannot pass."""

import json
import os
import subprocess
import unittest

import harness

PERF = harness.BINARY + "-perf"
KINDS = """drain: 60s
groups:
  devices:
    count: 5
    version: 5
    session: persistent
    publish:
      - {name: data, topic: NAME/data/%i, qos: 0}
      - {name: alarm, topic: NAME/alarm/%i, payload: '{"stamp": "%stamp"}', window: 2}
      - {name: bill, topic: NAME/bill/%i, qos: 2, size: 100}
  backend: {subscribe: {topic: "NAME/#", qos: 2}}
stages:
  - {name: start, connect: [backend, devices]}
  - {name: steady, rate: {devices.data: 50, devices.alarm: 50}, broadcast: devices.bill, duration: 1s}
  - {name: storm, reconnect: devices}
  - {broadcast: devices.bill, duration: 1s}
thresholds:
"""
ECHO = """drain: DRAIN
groups:
  devices: {count: 4, version: VERSION, subscribe: NAME/%i, publish: {topic: NAME/%i}}
stages:
  - connect: devices
  - {name: steady, rate: {devices: 20}, duration: LENGTH}
"""
PLATFORM = """drain: 2s
groups:
  sensors:
    {count: 6, user: NAME%mod_3/s, tenant: t%mod_3, connection: perMessage, publish: {topic: data/%i, qos: QOS}}
  dashboards: {count: 3, user: NAME%mod_3/d, tenant: t%mod_3, subscribe: "data/#"}
  backends: {count: 6, user: NAME%mod_3/b, tenant: t%mod_3, subscribe: "$share/team/data/#"}
stages:
  - connect: [dashboards, backends, sensors]
  - {name: steady, rate: {sensors: 30}, duration: 1s}
  - {reconnect: sensors, rate: {sensors: 0}}
"""


def echo(length: str = "1s", version: str = "3.1.1", drain: str = "60s") -> str:
    return ECHO.replace("LENGTH", length).replace("VERSION", version).replace("DRAIN", drain)


@unittest.skipUnless(os.path.exists(PERF), "apus-perf is not beside the broker")
class StageTests(harness.ClusterTest):
    def launch(self, name: str, text: str, *arguments: str, address: str = "") -> subprocess.Popen[str]:
        """Its topics and client IDs are its own, so that several can run at once."""
        path = self.cluster.write(f"{name}.yaml", text.replace("NAME", name))
        files = ["--json", f"{path}.jsonl", "--report", f"{path}.html"]
        process = self.enterContext(subprocess.Popen(
            [PERF, "run", str(path), "-h", address or self.node.listeners["tcp"], "--prefix", name, *files, *arguments],
            text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=harness.ENVIRONMENT))
        self.addCleanup(process.kill)
        return process

    def expect(self, process: subprocess.Popen[str], status: int, words: str) -> None:
        output = process.communicate(timeout=2 * harness.PATIENCE_SECONDS)[0]
        self.assertEqual(process.returncode, status, output)
        self.assertIn(words, output)

    def results(self, name: str) -> tuple[list[dict], str]:
        """The JSON lines and the report."""
        lines = (self.cluster.directory / f"{name}.yaml.jsonl").read_text().splitlines()
        return [json.loads(line) for line in lines], (self.cluster.directory / f"{name}.yaml.html").read_text()

    def test_sensors_connect_for_each_message_and_each_tenant_is_judged_by_itself(self) -> None:
        runs = {f"qos{qos}x": self.launch(f"qos{qos}x", PLATFORM.replace("QOS", str(qos)), "--loops", str(1 + qos % 2))
                for qos in range(3)}
        # These members all log in to one tenant, so the other tenants' groups have no member.
        mixed = self.launch("mixed", PLATFORM.replace("QOS", "1").replace("NAME%mod_3/b", "NAME0/b"))
        for name, run in runs.items():
            self.expect(run, 0, "The scenario passed")
            counts = {group["name"]: group["counts"] for group in self.results(name)[0][-1]["groups"]}
            sent = counts["sensors"]["sent"]
            self.assertGreater(sent, 6)
            self.assertGreaterEqual(counts["sensors"]["connects"], sent)
            self.assertEqual([counts[group]["received"] for group in ("dashboards", "backends")], [sent, sent])
        self.expect(mixed, 1, "backends")
        self.assertGreater(self.results("mixed")[0][-1]["lost"], 0)

    def test_each_pid_option_adds_a_process(self) -> None:
        unused = "4194305"
        self.expect(self.launch("pids", echo(), "--pid", unused, "--pid", str(os.getpid())), 64, "process not found")

    def test_kinds_of_message_share_a_connection_and_have_results_by_stage(self) -> None:
        thresholds = ["devices.connects == 5 during storm", "devices.connack.max < 1h during storm",
                      "devices.failedConnects < 100% during start", "devices.bill.received == 10",
                      "devices.alarm.acknowledged == 100%", "devices.alarm.latency.p99 < 1h", "backend.received > 0/s"]
        text = KINDS + "".join(f"  - {line}\n" for line in thresholds)
        runs = {f"kinds{loops}": self.launch(f"kinds{loops}", text, "--loops", str(loops)) for loops in (1, 2)}
        for name, run in runs.items():
            self.expect(run, 0, "The scenario passed")
            (head, *_, end), page = self.results(name)
            counts = {group["name"]: group["counts"] for group in end["groups"]}
            self.assertEqual(counts["devices"]["sent"], end["sent"])
            self.assertEqual(counts["devices"]["connects"], 10)
            self.assertEqual(sum(counts[f"devices.{kind}"]["received"] for kind in ("data", "alarm", "bill")),
                             counts["backend"]["received"])
            self.assertEqual([stage["name"] for stage in end["stages"]],
                             ["start", "steady", "storm", "broadcast devices.bill", "drain"])
            self.assertEqual((head["publishers"], head["subscribers"], head["qos"]), (5, 1, 2))
            self.assertIn(f"text of about 58 B to {name}/alarm/%i at QoS 1", page)
            self.assertNotIn("64 bytes", page)

    def test_birth_messages_do_not_make_more_received_than_expected(self) -> None:
        self.expect(self.launch("birth", echo().replace("count: 4", "count: 4, birth: {topic: birth/0}").replace(
            "subscribe: NAME/%i", "subscribe: [NAME/%i, birth/0]").replace(
            "  - connect: devices\n", "  - {connect: devices, percent: 25}\n  - connect: devices\n")), 0, "passed")
        end = self.results("birth")[0][-1]
        self.assertGreater(end["received"], end["sent"])
        self.assertEqual(end["received"], end["expected"])

    def test_silent_clients_leave_it_to_the_broker_to_close_and_return_when_told(self) -> None:
        def expired() -> float:
            return sum(count for name, count in self.node.metrics().items() if 'event="IDLE"' in name)

        before, go = expired(), self.cluster.directory / "go"
        run = self.launch("mute", f"""
groups:
  lost: {{count: 3, keepAlive: 3s, subscribe: NAME/all}}
  back: {{count: 2, keepAlive: 1h}}
stages:
  - connect: [lost, back]
  - silence: [lost, back]
  - run: until [ -e {go} ] || ! kill -0 $PPID; do sleep 0.1; done
  - connect: back
thresholds: [lost.connects == 3, back.connects == 4, disconnects == 0]
""")
        harness.wait_until(lambda: expired() >= before + 3, "the node closes the silent clients")
        go.touch()
        self.expect(run, 0, "The scenario passed")

    def test_a_final_disconnect_does_not_hide_that_the_broker_is_gone(self) -> None:
        node = self.enterContext(harness.Cluster()).start(1)[0]
        run = self.launch("gone", f"""drain: 1s
groups:
  devices: {{count: 2}}
stages:
  - connect: devices
  - {{run: kill -9 {node.process.pid}, duration: 8s}}
  - disconnect: devices
""", address=node.listeners["tcp"])
        self.expect(run, 1, "FAILED devices.absent == 0")

    def test_the_search_scales_the_rates_and_plots_them(self) -> None:
        text = echo() + "thresholds: [latency.p99 < 1h during steady]\n"
        self.expect(self.launch("search", text, "--capacity", "--maximum", "40"), 0, "The capacity is at least 40 ")
        lines, page = self.results("search")
        self.assertEqual([line["rate_scale"] for line in lines if line["line"] == "run"], [1, 2])
        self.assertEqual(lines[-1]["capacity"]["held_per_second"], 40)
        for words in ("<h2>Capacity</h2>", "its limit", "devices at 40/s"):
            self.assertIn(words, page)

    def test_a_rate_whose_backlog_drains_in_a_final_pause_has_not_held(self) -> None:
        run = self.launch("lagging", """
groups:
  devices: {count: 4, publish: {topic: NAME/%i}}
  backend: {subscribe: NAME/#, read: {messages: 0.5}}
stages: [connect: [backend, devices], {rate: {devices: 60}, duration: 1s}, {rate: {devices: 0}, duration: 3s}]
thresholds: [latency.p99 < 1h]
""", "--capacity", "--maximum", "60")
        self.assertTrue(any("FAILED the subscribers keep up" in line for line in run.stdout))

    def test_a_run_that_cannot_pass_ends_with_the_reason(self) -> None:
        def broker(name: str, rules: str, **options: str) -> str:
            settings = {f"authorisation.{key}": value for key, value in options.items()}
            settings["authorisation.file"] = str(self.cluster.write(name, rules))
            return self.enterContext(harness.Cluster()).start(1, settings)[0].listeners["tcp"]

        strict = broker("rules", "default deny\nallow subscribe closes/#\nallow subscribe refuses/#\n")
        silent = broker("acl", "topic read #\n", format="mosquitto")
        runs = [
            (self.launch("filters", echo("1h"), address=strict), "the broker refused filters of devices"),
            (self.launch("search0", echo("1h"), "--capacity", address=strict), "The search ended early"),
            (self.launch("refuses", echo("1h", "5"), address=strict), "the broker refused publishes of devices"),
            (self.launch("closes", echo("1h"), address=strict), "acknowledges no publish of devices"),
            (self.launch("silent", echo("1h", drain="1s"), address=silent), "for devices, but delivers none"),
            (self.launch("command", echo() + "  - run: exit 3\n  - duration: 1h\n"), "the stage 'run exit 3' failed"),
            (self.launch("going", echo() + "  - run: exit 3\n  - name: last\n", "--keep-going"), "-- last"),
            (self.launch("final", echo("1h") + "  - {run: echo one >&2, duration: 1h}\n  - run: echo two >&2\n",
                         address=strict), "\ntwo\n"),
            (self.launch("undo", echo() + "  - run: exit 3\n  - run: echo undone >&2\n"), "\nundone\n"),
        ]
        for run, words in runs:
            with self.subTest(words):
                self.expect(run, 1, words)

    def test_a_mistake_in_a_kind_or_a_threshold_is_named(self) -> None:
        mistakes = {
            KINDS + "  - latency.p99 < 1s during stedy": ":18: unknown stage 'stedy'",
            KINDS + "  - lost == 0 during storm": "only for the whole run",
            KINDS + "  - devices.alarm.lost == 0": "a kind of message has no such result",
            KINDS + "  - sent > 5%": "sent needs a limit such as 100 or 100/s",
            KINDS.replace("devices.data: 50", "devices: 50"): "name a kind of message: devices.data, devices.alarm",
            KINDS.replace("reconnect: devices", "reconnect: devices.data"): "reconnect takes a group",
            KINDS.replace("name: data, ", ""): ":8: name is required",
            KINDS.replace("name: bill", "name: ack"): "'ack' is taken",
        }
        for text, words in mistakes.items():
            with self.subTest(words):
                self.expect(self.launch("mistake", text, "--dry-run"), 64, words)
        self.expect(self.launch("flat", echo().replace("rate: {devices: 20}, ", ""), "--capacity"), 64, "no stage has")
