"""/metrics and /api/v1/cluster/metrics of three nodes. Tests/System/Monitoring checks them with Prometheus."""

import re
import time

import harness
from mqtt_client import PUBACK, PUBLISH, prefixed


class MetricsTests(harness.ClusterTest):
    node_count = 3

    @classmethod
    def options(cls):
        cls.certificate = cls.cluster.certificate()
        return {
            "loops": 2, "listeners.tls.address": "127.0.0.1:0", "listeners.tls.certificates": cls.certificate.chain,
            "listeners.tls.keys": cls.certificate.key, "tenants.default.TotalConnections": 50,
            "sysTopicsInterval": "0s"}

    def await_growth(self, node, before, **amounts):
        """Waits until each of these metrics has grown by at least its amount, and then checks that it is exact."""
        def growth():
            after = node.metrics()
            return {name: after["apus_" + name] - before["apus_" + name] for name in amounts}
        harness.wait_until(lambda: all(value >= amounts[name] for name, value in growth().items()), str(amounts))
        self.assertEqual(growth(), amounts)

    def test_every_connect_acknowledgement_and_delivery_is_observed_once(self):
        first, second = (node.metrics() for node in self.nodes[:2])
        near, far = self.connect(self.nodes[0], "near"), self.connect(self.nodes[1], "far")
        publisher = self.connect(self.nodes[0], "publisher")
        near.subscribe("counted/#", qos=0)
        far.subscribe("counted/far")
        for topic in ("counted/near", "counted/far"):
            self.assertEqual(publisher.publish(topic), 0)
            # One write of many packets takes the batch path.
            bodies = [prefixed(topic) + bytes([1, number, 0]) for number in range(20)]
            publisher.socket.sendall(b"".join(bytes([PUBLISH << 4 | 2, len(body)]) + body for body in bodies))
            for _ in bodies:
                publisher.expect(PUBACK)
        self.await_growth(
            self.nodes[0], first, connect_duration_seconds_count=2, puback_duration_seconds_count=42,
            delivery_duration_seconds_count=42)
        self.await_growth(self.nodes[1], second, puback_duration_seconds_count=0, delivery_duration_seconds_count=21)

    def test_retained_messages_for_a_new_subscription_are_not_deliveries(self):
        client = self.connect(self.nodes[2], "late")
        client.publish("old", "x", retain=True)
        before = self.nodes[2].metrics()
        client.subscribe("old")
        client.receive()
        client.publish("old", "live")
        client.receive()
        self.await_growth(self.nodes[2], before, publishes_sent_total=2, delivery_duration_seconds_count=1)

    def test_traffic_is_counted_by_listener_and_tenant(self):
        client = self.connect(self.node, "secure", listener="tls", tls=harness.trusting(self.certificate))
        before = self.node.metrics()
        self.assertEqual(before['apus_listener_connections{listener="tls"}'], 1)
        client.ping()
        self.await_growth(self.node, before, **{
            'listener_received_bytes_total{listener="tls"}': 2, 'listener_sent_bytes_total{listener="tls"}': 2,
            'listener_sent_bytes_total{listener="tcp"}': 0, 'tenant_received_bytes_total{tenant="default"}': 2,
            'tenant_sent_bytes_total{tenant="default"}': 2})
        quota = '{tenant="default",quota="TotalConnections"}'
        self.assertEqual(before["apus_tenant_quota_limit" + quota], 50)
        self.assertGreaterEqual(before["apus_tenant_quota_used" + quota], 1)
        client.disconnect()
        harness.wait_until(lambda: self.node.metrics()['apus_listener_connections{listener="tls"}'] == 0)

    def test_the_queue_of_a_transient_session_is_counted_until_it_ends(self):
        slow = self.connect(self.node, "slow", receive_maximum=1)
        slow.subscribe("slow")
        for _ in range(3):
            self.assertEqual(self.node.api("POST", "/publish", {"topic": "slow", "qos": 1}).status, 200)
        harness.wait_until(lambda: self.node.metrics()["apus_session_queue_bytes"] > 0, "messages are queued")
        slow.close()
        harness.wait_until(lambda: self.node.metrics()["apus_session_queue_bytes"] == 0, "the queue is freed")

    def test_storage_links_and_certificates_are_reported(self):
        names = [
            "fsync_duration_seconds_sum", "raft_commit_duration_seconds_sum", "loop_turn_duration_seconds_sum",
            "disk_free_bytes", "log_written_bytes_total", "rocksdb_file_bytes", "link_sent_bytes_total",
            "process_open_fds", "process_cpu_seconds_total", "memory_used_bytes"]
        for name in names:
            harness.wait_until(lambda name=name: any(node.metrics()["apus_" + name] > 0 for node in self.nodes), name)
        expiry = f'apus_certificate_expiry_timestamp_seconds{{path="{self.certificate.chain}",kind="certificate"}}'
        self.assertAlmostEqual(self.node.metrics()[expiry], time.time() + 2 * 86400, delta=3600)

    def test_the_manual_lists_every_metric(self):
        self.node.api("PUT", "/sinks/any", {"topics": ["in"], "republish": {"topic": "out"}})
        self.addCleanup(self.node.api, "DELETE", "/sinks/any")
        harness.wait_until(lambda: "apus_sink_messages_total" in self.node.request("GET", "/metrics").text)
        self.node.api("PUT", "/streams/any", {"topics": ["in"], "keep": {"bytes": "1MiB"}})
        self.addCleanup(self.node.api, "DELETE", "/streams/any")
        self.node.api("PUT", "/groups/any", {"filter": "in"})
        self.addCleanup(self.node.api, "DELETE", "/groups/any")
        self.connect(self.node).subscribe("$stream/any")
        self.node.api("PUT", "/tenants/small", {"settings": {"TotalPersistentSessionSpaceBytes": "8MiB"}})
        self.addCleanup(self.node.api, "DELETE", "/tenants/small?purge=true")
        self.node.api("PUT", "/groups/unread?tenant=small", {"filter": "in"})
        self.addCleanup(self.node.api, "DELETE", "/groups/unread?tenant=small&purge=true")
        for _ in range(6):
            self.node.api("POST", "/publish", {"tenant": "small", "topic": "in", "payload": "x" * 250_000})

        def pages():
            # Only one node reports the streams and the consumers.
            text = "".join(node.request("GET", "/metrics").text for node in self.nodes)
            names = ("apus_stream_messages", "apus_group_stuck", "apus_stream_reader_retention_percent",
                     "apus_unread_queue_share_percent")
            return all(name in text for name in names) and text
        served = set(re.findall(r"^# TYPE (\w+)", harness.wait_until(pages), re.M))
        manual = (harness.ROOT / "Docs/Reference/METRICS.md").read_text()
        self.assertEqual(served, set(re.findall(r"^\| `(apus_\w+)` \| (?:counter|gauge|histogram) ", manual, re.M)))

    def test_totals_count_stored_data_once_and_a_dead_node_shows_as_lag(self):
        with self.node.connect("offline", clean=False) as client:
            client.subscribe("kept")
        publisher = self.connect(self.node, "keeper")
        for _ in range(5):
            publisher.publish("kept")

        def cluster():
            return self.nodes[1].api("GET", "/cluster/metrics").json

        harness.wait_until(lambda: [node["values"]["messages_stored"] for node in cluster()["nodes"]] == [5, 5, 5])
        body = cluster()
        total = body["total"]
        self.assertEqual((total["values"]["messages_stored"], total["values"]["loops"], body["silent"]), (5, 6, []))
        self.assertEqual(len(total["latency"]["puback"]["buckets"]), len(body["latencyBounds"]) + 1)
        self.assertEqual(
            total["latency"]["puback"]["count"], sum(node["latency"]["puback"]["count"] for node in body["nodes"]))

        self.nodes[2].kill()
        self.addCleanup(self.nodes[2].start)
        harness.wait_until(lambda: cluster()["total"]["values"]["cluster_nodes_unreachable"] == 1)
        self.assertEqual(len(cluster()["silent"]), 1)
        harness.wait_until(lambda: any(
            value > 0 for node in self.nodes[:2] for name, value in node.metrics().items()
            if name.startswith("apus_range_lag_entries")), "a leader reports lag")


class TenantLabelTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"loops": 2, "storage": "memory"}

    def test_tenants_beyond_the_limit_are_summed_under_an_empty_name(self):
        for number in range(1050):
            self.assertEqual(self.node.login("client", user=f"t{number}/user"), 0)
        metrics = self.node.metrics()
        labels = [name for name in metrics if name.startswith("apus_tenant_connections{")]
        self.assertEqual(len(labels), 1001)
        self.assertIn('apus_tenant_connections{tenant=""}', labels)
        self.assertEqual(sum(value for name, value in metrics.items() if '"CLIENT_CONNECTED"' in name), 1050)
