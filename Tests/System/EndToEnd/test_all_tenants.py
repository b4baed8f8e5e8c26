"""A sink for all tenants: each kind of destination, its dead letters, and what a tenant's key can do with it."""

import json
import re
import unittest
from typing import Any

import destinations
import harness
from destinations import Kafka, Mosquitto, Postgres, Web, running
from harness import wait_until
from test_connectors import ConnectorTest

# With a careless separator, the first two could be taken for each other.
TENANTS = ["a", "a-b", "default"]
# In whichever order a batch has the tenants, it then has an older message with a lower number behind a newer one.
SENDERS = TENANTS * 2


class AllTenantsTest(ConnectorTest):
    def serve_all(self, **definition: Any) -> None:
        self.create(tenant="*", **definition)

    def send(self, tenant: str, *payloads: str, topic: str = "t/1") -> None:
        with self.node.connect(user=f"{tenant}/device", timeout=harness.PATIENCE_SECONDS) as client:
            for payload in payloads:
                self.assertEqual(client.publish(topic, payload), 0)

    def send_from_all(self) -> None:
        """The messages share a batch, in which their sequence numbers are equal."""
        self.node.api("POST", self.path + "/pause")
        for tenant in SENDERS:
            self.send(tenant, f"of {tenant}")
        self.node.api("POST", self.path + "/resume")
        self.expect(backlog=0, delivered=len(SENDERS), deadLetters=0)

    def ctl(self, *arguments: str, stdin: str = "") -> str:
        done = self.node.ctl(*arguments, stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stderr)
        return str(done.stdout + done.stderr)


class DestinationTests(AllTenantsTest):
    def test_http_gets_the_tenant_and_unique_ids(self) -> None:
        web = running(self, Web())
        self.serve_all(http={"url": web.url}, where="tenant != 'other'", partitions=2)
        self.send("other", "unwanted")
        self.send_from_all()
        self.assertCountEqual([(one["tenant"], one["payload"]) for one in web.members()],
                              [(tenant, f"of {tenant}") for tenant in SENDERS])
        self.assertEqual(len({one["id"] for one in web.members()}), len(SENDERS))

    def test_a_failing_url_of_one_tenant_holds_no_other(self) -> None:
        statuses = {"/a": 403, "/a-b": 429}
        web = running(self, Web(lambda request: statuses.get(request.path, 200)))
        self.serve_all(http={"url": web.url + "/${tenant}"})
        for tenant in TENANTS:
            self.send(tenant, "1", "2", "3")
        self.expect(backlog=6, delivered=3, deadLetters=0)
        statuses.clear()
        self.expect(backlog=0, delivered=9, deadLetters=0, state="running")
        for tenant in TENANTS:
            self.assertEqual([str(one["payload"]) for one in web.members() if one["tenant"] == tenant], ["1", "2", "3"])

    @unittest.skipUnless(destinations.INITDB, destinations.REMEDY)
    def test_postgresql_gets_a_column(self) -> None:
        self.cluster.write("postgres.secret", Postgres.password)
        database = running(self, Postgres())
        database.run("CREATE TABLE m (id text PRIMARY KEY, tenant text, topic text, time timestamptz, payload text)")
        self.serve_all(postgres=database.login() | {"table": "m"})
        self.send_from_all()
        self.assertCountEqual(database.rows("SELECT tenant, payload FROM m"),
                              [(tenant, f"of {tenant}") for tenant in SENDERS])

    @unittest.skipUnless(destinations.KCAT, destinations.REMEDY)
    def test_kafka_gets_a_key_for_each_tenant(self) -> None:
        kafka = running(self, Kafka())
        self.serve_all(kafka={"servers": [kafka.address], "topic": "all"})
        self.send_from_all()
        self.assertCountEqual(kafka.messages("all"), [(f"{tenant}/t/1", f"of {tenant}") for tenant in SENDERS])

    @unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
    def test_a_bridge_gives_each_tenant_a_prefix(self) -> None:
        remote = running(self, Mosquitto())
        reader = self.subscriber(remote, "#")
        self.serve_all(mqtt={"address": remote.address, "topic": "${tenant}/${topic}"})
        self.send_from_all()
        received = [reader.receive() for _ in SENDERS]
        self.assertCountEqual([(one.topic, one.payload.decode()) for one in received],
                              [(f"{tenant}/t/1", f"of {tenant}") for tenant in SENDERS])

    def test_republishing_reaches_one_backend_and_does_not_loop(self) -> None:
        self.ctl("tenants", "set", "backend")
        reader = self.subscriber(self.node, "#", user="backend/reader")
        self.serve_all(topics=["#"], republish={"tenant": "backend", "topic": "${tenant}/${topic}"})
        self.send_from_all()
        self.send("a", "last")
        received = [reader.receive() for _ in range(len(SENDERS) + 1)]
        self.assertCountEqual([(one.topic, one.payload.decode()) for one in received],
                              [(f"{tenant}/t/1", f"of {tenant}") for tenant in SENDERS] + [("a/t/1", "last")])
        self.expect(backlog=0, delivered=len(SENDERS) + 1)
        self.assertIn(self.name, self.node.api("DELETE", "/tenants/backend?purge=true").json["detail"])

    def test_a_sink_of_one_tenant_reads_its_tenant(self) -> None:
        reader = self.subscriber(self.node, "out/#", user="a/reader")
        self.create(tenant="a", republish={"topic": "out/${tenant}"})
        self.send("a", "own")
        self.assertEqual(reader.receive().topic, "out/a")


class OperationTests(AllTenantsTest):
    @classmethod
    def options(cls) -> dict[str, Any]:
        cls.cluster.add_key()
        return {"admin.apiKeyFile": cls.cluster.directory / "keys"}

    def serve_with_letters(self, *tenants: str) -> Web:
        web: Web = running(self, Web())
        self.serve_all(http={"url": web.url, "body": '{"tenant": ${tenant}, "n": ${payload.n}}'})
        for tenant in tenants:
            self.send(tenant, f"bad of {tenant}")
        self.expect(deadLetters=len(tenants))
        return web

    def letters(self, tenant: str) -> list[str]:
        page = json.loads(self.node.ctl("sinks", "dead-letters", self.name, "--tenant", tenant, "--json").stdout)
        return [letter["payload"] for letter in page["items"]]

    def test_bad_definitions_name_their_field_and_store_nothing(self) -> None:
        for field, members in [
                ("retained", {"retained": True, "http": {"url": "http://127.0.0.1:1/"}}),
                ("republish.tenant", {"republish": {"topic": "${tenant}/${topic}"}}),
                ("republish.tenant", {"republish": {"tenant": "absent", "topic": "${tenant}/${topic}"}}),
                ("republish.topic", {"republish": {"tenant": "default", "topic": "${tenant}-${topic}"}})]:
            response = self.node.api("PUT", "/sinks/bad", {"tenant": "*", "topics": ["t/#"]} | members)
            self.assertEqual((response.status, response.json["detail"][:len(field)]), (422, field), response)
            self.assertEqual(self.node.api("GET", "/sinks/bad").status, 404)

    def test_the_import_warns_of_an_output_without_the_tenant(self) -> None:
        text = "name: plain\ntopics: [t/#]\nhttp: {url: 'http://127.0.0.1:1/', format: single}\n"
        self.assertIn("add ${tenant}", self.ctl("sinks", "import", "-", "--tenant", "*", "--dry-run", stdin=text))

    def test_dead_letters_belong_to_their_tenant(self) -> None:
        web = self.serve_with_letters("a", "a-b", "default")
        self.assertCountEqual(self.status["deadLetterTenants"], TENANTS)
        for method, path in [("GET", self.path + "/dead-letters"), ("DELETE", self.path + "/dead-letters"),
                             ("POST", self.path + "/skip"), ("GET", f"/why?sink={self.name}&topic=t/1")]:
            response = self.node.api(method, path)
            self.assertEqual((response.status, "'tenant'" in response.text), (400, True), response)
        self.ctl("sinks", "dead-letters", self.name, "--tenant", "a-b", "--purge")
        self.assertEqual([self.letters(tenant) for tenant in TENANTS], [["bad of a"], [], ["bad of default"]])
        self.node.api("PUT", self.path, {"tenant": "*", "topics": ["t/#"], "http": {"url": web.url}})
        self.ctl("sinks", "dead-letters", self.name, "--tenant", "a", "--replay")
        self.expect(backlog=0, deadLetters=1, deadLetterTenants=["default"])
        self.assertEqual([(one["tenant"], one["payload"]) for one in web.members()], [("a", "bad of a")])

    def test_a_client_named_like_the_sink_is_replayed_in_its_own_tenant(self) -> None:
        web = self.serve_with_letters()
        self.assertEqual(self.connect(self.node, f"$sink/{self.name}", user="a/device").publish("t/1", "bad"), 0)
        self.expect(deadLetters=1)
        self.node.api("PUT", self.path, {"tenant": "*", "topics": ["t/#"], "http": {"url": web.url}})
        self.ctl("sinks", "dead-letters", self.name, "--tenant", "a", "--replay")
        self.assertEqual([one["tenant"] for one in wait_until(web.members)], ["a"])

    def test_why_and_skip_concern_one_tenant(self) -> None:
        web = running(self, Web())
        self.serve_all(http={"url": web.url}, partitions=3, queueBytes="1KiB")
        self.ctl("sinks", "pause", self.name)
        self.send("a", "first", "x" * 600)
        self.send("a-b", "kept")
        why = ["why", "--sink", self.name, "--topic", "t/1", "--size", "600", "--tenant"]
        self.assertRegex(self.ctl(*why, "a"), r"(?s)backlog is 2.*is full")
        self.assertNotRegex(self.ctl(*why, "a-b"), r"backlog is 2|is full")
        self.ctl("sinks", "skip", self.name, "--tenant", "a")
        self.assertEqual([self.letters("a"), self.letters("a-b")], [["first"], []])
        self.ctl("sinks", "resume", self.name)
        self.expect(backlog=0)
        self.assertCountEqual([payload for _, payload in web.messages()], ["x" * 600, "kept"])

    def test_why_names_the_full_dead_letters_that_hold_a_tenant_up(self) -> None:
        self.serve_all(republish={"tenant": "default", "topic": "${tenant}/${payload.to}"},
                       deadLetters={"queueBytes": "1KiB"})
        self.send("a", "x" * 1024)
        self.send("a-b", "small")
        self.expect(deadLetters=2)
        why = ["why", "--sink", self.name, "--topic", "t/1", "--tenant"]
        self.assertRegex(self.ctl(*why, "a"), r"(?s)^Later.*dead letters are full")
        self.assertRegex(self.ctl(*why, "a-b"), r"(?s)^Yes.*It has dead letters")

    def test_no_route_shows_the_sink_to_a_tenant_or_lets_it_change_it(self) -> None:
        self.serve_with_letters("a", "default")
        self.ctl("sinks", "pause", self.name)
        operations = self.node.api("GET", "/openapi.json").json["paths"]
        for tenant in ["a", "default"]:
            self.send(tenant, "waiting")
            key = self.node.api("POST", "/keys", {"name": "own", "role": "admin", "tenant": tenant}).json["key"]
            letter = self.node.api("GET", f"{self.path}/dead-letters?tenant={tenant}").json["items"][0]["id"]
            for template, methods in operations.items():
                if template.startswith("/api/v1/sinks/"):
                    path = template.replace("{name}", self.name).replace("{id}", letter)
                    for method in map(str.upper, methods):
                        for query in ["", f"?tenant={tenant}", "?tenant=*"]:
                            status = self.node.request(method, path + query, key=key).status
                            self.assertIn(status, (400, 403, 404), (method, path, query))
                elif "get" in methods and not re.search("topics|metrics", template):
                    text = self.node.request("GET", re.sub(r"{\w+}", tenant, template), key=key).text
                    self.assertNotIn(self.name, text, template)
            self.assertEqual(self.node.api("GET", f"/why?sink={self.name}&topic=t/1", key=key).status, 404)
            self.assertNotIn(self.name, self.node.api("GET", "/why?client=x&topic=t/1", key=key).text)
            self.node.api("POST", "/expire/queued", {"filter": "#"}, key=key)
            self.node.api("POST", "/expire/sessions", {"idleSeconds": 0}, key=key)
        self.expect(paused=True, backlog=2, deadLetters=2)

    def test_an_export_and_a_backup_keep_the_sink_and_each_backlog(self) -> None:
        web = self.serve_with_letters("a")
        self.ctl("sinks", "pause", self.name)
        for tenant in TENANTS:
            self.send(tenant, '{"n": 1}')
        export, backup = (str(self.cluster.directory / name) for name in ["export", "backup"])
        self.ctl("export", export, "--only", "sinks")
        self.ctl("backup", "create", backup)
        with harness.Cluster() as other:
            node = other.add_node()
            done = harness.apus("restore", backup, "--data", node.data)
            self.assertEqual(done.returncode, 0, done.stderr)
            node.start()
            node.api("POST", self.path + "/resume")
            wait_until(lambda: len(web.members()) == len(TENANTS))
            self.assertCountEqual([one["tenant"] for one in web.members()], TENANTS)
            self.assertEqual(node.api("GET", self.path).json["deadLetterTenants"], ["a"])
        self.ctl("sinks", "delete", self.name, "--purge")
        self.ctl("import", export)
        self.expect(tenant="*", paused=True, backlog=0, deadLetters=0)
