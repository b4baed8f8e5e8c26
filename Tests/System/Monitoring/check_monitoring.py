#!/usr/bin/env python3
"""Checks /metrics, the alert rules and the dashboard with promtool and a real Prometheus. Run by `make monitoring`."""

import json
import pathlib
import re
import subprocess
import sys
import unittest
import urllib.parse

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "EndToEnd"))

import harness  # noqa: E402

ALERTS = harness.ROOT / "Packaging/Monitoring/alerts.yaml"
DASHBOARD = harness.ROOT / "Packaging/Monitoring/dashboard.json"
VARIABLES = {"$job": "apus", "$instance": ".*", "$tenant": ".*", "$__rate_interval": "30s"}


def promtool(*arguments, stdin=""):
    done = subprocess.run(["promtool", *map(str, arguments)], input=stdin, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


class AlertTests(unittest.TestCase):
    def test_each_alert_fires(self):
        tests = HERE / "alerts_test.yaml"
        promtool("check", "rules", ALERTS)
        promtool("test", "rules", tests)
        self.assertEqual(
            set(re.findall(r"- alert: (\w+)", ALERTS.read_text())),
            set(re.findall(r'alertname="(\w+)"', tests.read_text())))


class PrometheusTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.cluster.add_key()
        certificate = cls.cluster.certificate()
        return {
            "admin.apiKeyFile": cls.cluster.directory / "keys", "listeners.tls.address": "127.0.0.1:0",
            "listeners.tls.certificates": certificate.chain, "listeners.tls.keys": certificate.key,
            "tenants.default.TotalConnections": 100}

    def start_prometheus(self):
        """Returns its address. JSON is valid YAML."""
        job = {
            "job_name": "apus", "scrape_interval": "1s", "authorization": {"credentials": self.cluster.key},
            "static_configs": [{"targets": [node.listeners["http"] for node in self.nodes]}]}
        config = self.cluster.write("prometheus.yaml", json.dumps({"scrape_configs": [job]}))
        log = self.cluster.directory / "prometheus.log"
        with open(log, "w") as output:
            process = subprocess.Popen(
                ["prometheus", f"--config.file={config}", "--web.listen-address=127.0.0.1:0",
                 f"--storage.tsdb.path={self.cluster.directory}/tsdb"], stdout=output, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        harness.wait_until(lambda: "ready to receive web requests" in log.read_text(), "Prometheus is ready")
        return re.search(r'Listening on" .*?address=(\S+)', log.read_text())[1]

    def cause_traffic(self, subscriber):
        """A connection, a stored delivery across nodes and a dropped message."""
        with self.node.connect("publisher") as publisher:
            self.assertEqual(publisher.publish("a/b", "21.5"), 0)
            publisher.publish("$SYS/reserved", "x")
        subscriber.receive()

    def test_every_dashboard_query_returns_data(self):
        address = self.start_prometheus()
        subscriber = self.connect(self.nodes[1], "subscriber", clean=False)
        subscriber.subscribe("a/#")
        for path, body in [("/sinks/shown", {"topics": ["a/b"], "republish": {"topic": "c"}}),
                           ("/groups/shown", {"filter": "a/b"})]:
            self.node.api("PUT", path, body)
            self.addCleanup(self.node.api, "DELETE", path + "?purge=true")
        panels = json.loads(DASHBOARD.read_text())["panels"]
        empty = [target["expr"] for panel in panels for target in panel.get("targets", [])]
        self.assertGreater(len(empty), 40)

        def has_data(query):
            for name, value in VARIABLES.items():
                query = query.replace(name, value)
            response = harness.request(address, "GET", "/api/v1/query?query=" + urllib.parse.quote(query))
            self.assertEqual(response.status, 200, (query, response))
            return any(sample["value"][1] != "NaN" for sample in response.json["data"]["result"])

        def all_have_data():
            self.cause_traffic(subscriber)
            while empty and has_data(empty[0]):
                empty.pop(0)
            return not empty

        harness.wait_until(lambda: has_data("sum(up) == 3"), "Prometheus scrapes all nodes")
        try:
            harness.wait_until(all_have_data, "every query returns data")
        except AssertionError as error:
            self.fail(f"{error}; stopped at {empty[0]}")

    def test_promtool_accepts_the_metrics(self):
        self.connect(self.node, "client").publish("$SYS/reserved")
        for node in self.nodes:
            promtool("check", "metrics", stdin=node.request("GET", "/metrics").text)

    def pages(self):
        """Only the node with the lowest ID reports the gauges of streams and groups."""
        return "".join(node.request("GET", "/metrics").text for node in self.nodes)

    def test_alerts_use_only_existing_metrics_and_reasons(self):
        self.node.api("PUT", "/sinks/any", {"topics": ["in"], "republish": {"topic": "out"}})
        self.addCleanup(self.node.api, "DELETE", "/sinks/any")
        harness.wait_until(lambda: "apus_sink_messages_total" in self.pages())
        self.node.api("PUT", "/streams/any", {"topics": ["in"], "keep": {"bytes": "1MiB"}})
        harness.wait_until(lambda: "apus_stream_partitions" in self.pages())
        self.node.api("PUT", "/groups/any", {"filter": "in"})
        self.connect(self.node, "reader").subscribe("$replay/any/earliest/+/in")
        quota = {"settings": {"TotalPersistentSessionSpaceBytes": "8MiB"}}
        self.node.api("PUT", "/tenants/small", quota)
        self.node.api("PUT", "/groups/unread?tenant=small", {"filter": "in"})
        for _ in range(6):
            self.node.api("POST", "/publish", {"tenant": "small", "topic": "in", "payload": "x" * 250_000})
        for name in ["apus_group_stuck", "apus_stream_reader_retention_percent", "apus_unread_queue_share_percent"]:
            harness.wait_until(lambda name=name: name in self.pages())
        page = self.pages()
        for name in set(re.findall(r"\bapus_\w+", ALERTS.read_text())):
            self.assertIn(f"# TYPE {name.removesuffix('_bucket').removesuffix('_sum')} ", page)
        reference = (harness.ROOT / "Docs/Reference/METRICS.md").read_text()
        for reasons in re.findall(r'reason=~"([^"]+)"', ALERTS.read_text()):
            for reason in reasons.split("|"):
                self.assertIn(f"| `{reason}` |", reference)


if __name__ == "__main__":
    unittest.main()
