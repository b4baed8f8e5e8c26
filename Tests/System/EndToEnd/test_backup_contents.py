"""What `apus backup verify` reports about streams, declared groups and delayed messages."""

import json

import harness


class BackupContentsTests(harness.ClusterTest):
    def change(self, method, path, body=None):
        response = self.node.api(method, path, body)
        self.assertIn(response.status, (200, 201, 204), response)

    def fill(self):
        stream = {"topics": ["meters/#"], "keep": {"bytes": "1MiB"}}
        self.change("PUT", "/tenants/default", {"settings": {"ExtendedTopics": True}})
        self.change("PUT", "/tenants/acme", {"settings": {}})
        self.change("PUT", "/streams/readings", stream | {"partitions": 4})
        for name in ["readings?tenant=acme", "purged", "deleted"]:
            self.change("PUT", f"/streams/{name}", stream)
        self.change("PUT", "/groups/ingest", {"filter": "meters/#", "keepWithoutMembers": True})
        client = self.connect(self.node, "meter", clean=False)
        client.subscribe("commands")
        for number in range(7):
            self.assertEqual(client.publish(f"meters/{number}", "1"), 0)
        self.change("POST", "/streams/purged/purge", {"before": "now"})
        self.change("DELETE", "/streams/deleted")
        for topic in ["meters/7", "$delayed/3600/a", "$delayed/3600/b"]:
            self.assertEqual(client.publish(topic, "1"), 0)

    def test_streams_groups_and_delayed_messages_are_listed_apart_from_sessions(self):
        self.fill()
        backup = self.cluster.directory / "backup"
        self.assertEqual(self.node.ctl("backup", "create", backup).returncode, 0)
        report = json.loads(harness.apus("backup", "verify", backup, "--json").stdout)
        counts = {"sessions": 1, "subscriptions": 1, "queuedMessages": 8, "delayedMessages": 2}
        self.assertEqual({name: report.get(name) for name in counts}, counts)
        self.assertEqual(report["streams"], [
            {"tenant": "acme", "name": "readings", "messages": 0},
            {"tenant": "default", "name": "purged", "messages": 1},
            {"tenant": "default", "name": "readings", "messages": 8}])
        self.assertEqual(report["declaredGroups"], [{"tenant": "default", "name": "ingest", "messages": 8}])
        lines = [line.split() for line in harness.apus("backup", "verify", backup).stdout.splitlines()]
        for line in ["delayedMessages 2", "readings default 8", "ingest default 8"]:
            self.assertIn(line.split(), lines)
