"""What `apus ctl import`, and the PUT of a definition, check before they change anything."""

import json
import time

import harness
from destinations import Web, running

START, END = '{"kind":"start","version":1}', '{"kind":"end"}'
PAYLOAD = b"x" * 4000
SINK = {"topics": ["in"], "republish": {"topic": "out"}}


def text_of(*records):
    return "\n".join([START, *map(json.dumps, records), END, ""])


def tenant(name, **settings):
    return {"kind": "tenants", "name": name, "settings": settings}


def rules(owner, text):
    return {"kind": "rules", "tenant": owner, "format": "apus", "text": f"default allow\n{text}\n"}


def stream(owner, name="s", size="2MiB", age="1d", **fields):
    return {"kind": "streams", "tenant": owner, "name": name,
            "definition": {"topics": ["in"], "keep": {"bytes": size, "age": age}} | fields}


def sink(owner, **fields):
    return {"kind": "sinks", "name": owner, "paused": True, "definition": SINK | {"tenant": owner} | fields}


class ImportCheckTests(harness.ClusterTest):
    """Each test has tenants of its own."""

    @classmethod
    def options(cls):
        return {"authentication.order": "store,anonymous", "limits.streamBytes": "64MiB",
                "tenants.filed.TotalStreamBytes": "1MiB", "tenantDefaults.ExtendedTopics": True}

    def run_import(self, text, *arguments, code=0):
        done = self.node.ctl("import", "-", *arguments, stdin=text)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def store(self, *records):
        self.run_import(text_of(*records))

    def assert_refused(self, words, *records):
        before = self.node.ctl("export", "-").stdout
        for arguments in (["--dry-run"], []):
            self.assertRegex(self.run_import(text_of(tenant("untouched"), *records), *arguments, code=1).stderr, words)
        self.assertEqual(self.node.ctl("export", "-").stdout, before)

    def assert_loses(self, words, record):
        self.assert_refused(words + ".*--accept-loss", record)
        report = json.loads(self.run_import(text_of(record), "--dry-run", "--accept-loss", "--json").stdout)
        self.assertEqual(len(report["losses"]), 1)
        if "definition" in record:
            response = self.put(record)
            self.assertEqual((response.status, response.json["code"]), (409, "wouldDiscard"))
            self.assertRegex(response.json["detail"], words + ".*acceptLoss=true")
            done = self.node.ctl(record["kind"], "import", "-", stdin=json.dumps(record))
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, words + ".*--accept-loss")

    def put(self, record, query=""):
        owner = f"tenant={record['tenant']}" if "tenant" in record else "pause=true"
        return self.node.api("PUT", f"/{record['kind']}/{record['name']}?{owner}{query}", record["definition"])

    def assert_warns(self, words, record):
        self.assertRegex(self.run_import(text_of(record), "--dry-run").stderr, words)

    def requests(self, *records):
        """The number of requests that a dry run sends."""
        def count():
            return sum(value for name, value in self.node.metrics().items() if name == "apus_http_requests_total")

        before = count()
        self.run_import(text_of(*records), "--dry-run")
        self.assertGreater(sent := count() - before, 1)
        return sent

    def client(self, owner, name, **options):
        password = self.node.ctl("users", "generate", f"{owner}/{name}").stdout.strip()
        return self.connect(self.node, name, user=f"{owner}/{name}", password=password, **options)

    def fill(self, owner, count=10, topic="in"):
        client = self.client(owner, "meter")
        for _ in range(count):
            client.publish(topic, PAYLOAD)

    def sleeper(self, owner, name, topic_filter):
        client = self.client(owner, name, clean=False, version=4)
        client.subscribe(topic_filter)
        client.disconnect()
        harness.wait_until(lambda: not self.node.api("GET", f"/sessions/{name}?tenant={owner}").json["online"])

    def test_a_stream_shrinks_below_its_content_only_with_the_flag(self):
        self.store(stream("history"))
        self.fill("history", 100)
        self.store(stream("history", size="1MiB", age="1h"))
        self.assert_loses("keep.bytes", stream("history", size="64KiB"))
        young = text_of(stream("history", age="1s"))
        harness.wait_until(lambda: "keep.age" in self.node.ctl("import", "-", "--dry-run", stdin=young).stderr)
        self.assertEqual(self.node.api("GET", "/streams/s?tenant=history").json["messages"], 100)
        self.run_import(text_of(stream("history", size="64KiB")), "--accept-loss")
        self.assertEqual(self.node.api("GET", "/streams/s?tenant=history").json["definition"]["keep"]["bytes"], "64KiB")

    def test_a_check_stores_nothing_and_set_needs_the_flag(self):
        def keep():
            return self.node.api("GET", "/streams/s?tenant=checked").json["definition"]["keep"]

        self.store(stream("checked", age="90d"))
        self.fill("checked", 100)
        self.assertEqual(self.put(stream("checked", age="1h"), "&checkLoss=true").status, 200)
        self.assertEqual(self.put(stream("checked", size="64KiB"), "&checkLoss=true&acceptLoss=true").status, 409)
        self.assertEqual(self.put(stream("checked", "absent"), "&checkLoss=true").status, 404)
        command = ["streams", "set", "s", "--tenant", "checked", "--bytes", "64KiB"]
        self.assertIn("--accept-loss", self.node.ctl(*command).stderr)
        self.assertEqual(keep(), {"age": "90d", "bytes": "2MiB"})
        self.node.ctl(*command, "--accept-loss").check_returncode()
        self.assertEqual(keep(), {"age": "90d", "bytes": "64KiB"})

    def test_a_group_without_members_keeps_its_backlog(self):
        def group(**fields):
            return {"kind": "groups", "tenant": "jobs", "name": "g", "definition": {"filter": "in"} | fields}

        for keeps in (True, False, True):
            self.store(group(keepWithoutMembers=keeps))
        self.fill("jobs")
        self.store(group(keepWithoutMembers=True, queueBytes="1KiB", maxAge="1s"))
        self.assert_loses("10 messages without keepWithoutMembers", group(keepWithoutMembers=False))
        command = ["groups", "set", "g", "--tenant", "jobs", "--no-keep-without-members"]
        self.assertEqual(self.node.ctl(*command).returncode, 1)
        self.assertEqual(self.node.ctl(*command, "--accept-loss").returncode, 0)

    def test_a_sink_keeps_its_backlog(self):
        self.store(sink("queued"))
        self.fill("queued")
        self.assert_loses("queueBytes", sink("queued", queueBytes="8KiB", whenFull="dropOldest"))
        young = text_of(sink("queued", outageMaxAge="1s"))
        harness.wait_until(lambda: "outageMaxAge" in self.node.ctl("import", "-", "--dry-run", stdin=young).stderr)
        self.store(sink("queued", queueBytes="1MiB", whenFull="dropOldest", outageMaxAge="1h"))
        self.store(sink("queued", queueBytes="8KiB", topics=["other"]))
        self.assertEqual(self.node.api("GET", "/sinks/queued").json["backlog"], 10)

    def test_a_sink_keeps_its_backlog_during_an_outage(self):
        web = running(self, Web(lambda _: 503))
        definition = {"tenant": "down", "topics": ["in"], "http": {"url": web.url}}
        self.store({"kind": "sinks", "name": "down", "definition": definition})
        self.addCleanup(self.node.api, "DELETE", "/sinks/down?purge=true")
        self.fill("down")
        harness.wait_until(lambda: self.node.api("GET", "/sinks/down").json["oldestAgeSeconds"] > 1)
        definition["outageMaxAge"] = "1s"
        self.assert_loses("outageMaxAge", {"kind": "sinks", "name": "down", "definition": definition})

    def test_a_slow_destination_is_no_outage(self):
        web = running(self, Web(lambda _: time.sleep(0.5) or 200))
        definition = {"tenant": "slow", "topics": ["in"], "batch": {"messages": 1}, "http": {"url": web.url}}
        self.store({"kind": "sinks", "name": "slow", "definition": definition})
        self.addCleanup(self.node.api, "DELETE", "/sinks/slow?purge=true")
        self.fill("slow", 100)
        harness.wait_until(lambda: self.node.api("GET", "/sinks/slow").json["oldestAgeSeconds"] > 1)
        self.store({"kind": "sinks", "name": "slow", "definition": definition | {"outageMaxAge": "1s"}})

    def test_a_sink_keeps_its_dead_letters(self):
        def failing(**letters):
            return sink("letters", republish={"topic": "out/${payload.a}"},
                        deadLetters={"blockAfter": 0} | letters) | {"paused": False}

        self.store(failing())
        self.fill("letters")
        harness.wait_until(lambda: self.node.api("GET", "/sinks/letters").json["deadLetters"] == 10)
        self.store(failing(queueBytes="1MiB", whenFull="dropOldest"))
        self.assert_loses("10 dead letters", failing(queueBytes="8KiB", whenFull="dropOldest"))
        smaller = json.dumps(failing(queueBytes="8KiB", whenFull="dropOldest"))
        self.node.ctl("sinks", "import", "-", "--accept-loss", stdin=smaller).check_returncode()

    def test_a_sink_keeps_what_it_has_not_read_from_its_stream(self):
        source = {"from": {"stream": "s"}}
        self.store(stream("unread"), stream("unread", "t"), sink("unread", **source))
        self.fill("unread")
        harness.wait_until(lambda: self.node.api("GET", "/sinks/unread").json["backlog"] > 0)
        self.assert_loses("'from'", sink("unread", **{"from": {"stream": "t"}}))
        self.assert_loses("'where' can drop 10 messages", sink("unread", where="qos > 1", **source))
        self.assert_loses("'topics' can drop 10 messages", sink("unread", topics=["other"], **source))
        self.store(sink("unread", topics=["in", "other"], **source))

    def test_a_session_keeps_its_queue(self):
        self.sleeper("fleet", "pump", "in")
        self.fill("fleet")
        self.assert_loses("dropOldest", tenant("fleet", SessionInboxSize=5, SlowConsumerPolicy="dropOldest"))
        self.assert_loses("ForceTransient", tenant("fleet", ForceTransient=True))
        self.assert_warns("MaxSessionExpirySeconds", tenant("fleet", MaxSessionExpirySeconds=1))
        self.store(tenant("fleet", SessionInboxSize=50, SlowConsumerPolicy="dropOldest"))
        self.store(tenant("fleet", SessionInboxSize=5, QoS0DropOldest=True), rules("fleet", "deny subscribe other"),
                   {"kind": "bans", "tenant": "fleet", "user": "pump"})
        self.assertEqual(self.node.api("GET", "/sessions/pump?tenant=fleet").json["queuedMessages"], 10)

    def test_a_session_expiry_of_a_week_needs_no_flag(self):
        self.sleeper("week", "weekly", "in")
        self.sleeper("week", "member", "$share/g/in")
        self.fill("week")
        self.store(tenant("week", MaxSessionExpirySeconds=7 * 86400))

    def test_a_rule_that_denies_queued_messages_applies_with_a_warning(self):
        self.sleeper("team", "one", "in")
        self.sleeper("team", "member", "$share/g/in")
        self.fill("team")
        self.assertIn("also drop the queued", self.run_import(text_of(rules("team", "deny subscribe in"))).stderr)
        self.assertEqual(self.client("team", "two").subscribe("in"), 0x87)
        self.assert_warns("QueuePrefix named", tenant("team", QueuePrefix="named"))

    def test_a_ban_of_the_publisher_of_a_delayed_message_applies_with_a_warning(self):
        self.fill("later", 1, "$delayed/3600/in")
        done = self.run_import(text_of({"kind": "bans", "tenant": "later", "user": "meter"}))
        self.assertIn("also drops the delayed", done.stderr)
        self.assertEqual([ban["user"] for ban in self.node.api("GET", "/bans?tenant=later").json["items"]], ["meter"])

    def test_a_group_keeps_the_persistent_members_that_hold_its_backlog(self):
        self.sleeper("crew", "one", "$share/g/in")
        self.fill("crew")
        self.assert_loses("ForceTransient.*10 messages of group", tenant("crew", ForceTransient=True))
        self.assert_warns("MaxSessionExpirySeconds.*group", tenant("crew", MaxSessionExpirySeconds=1))
        self.store(tenant("crew", MaxSessionExpirySeconds=90 * 86400, MQTT4Enabled=False, SessionInboxSize=5,
                          SlowConsumerPolicy="dropOldest"))
        self.store(tenant("crew", ForceTransient=True), {
            "kind": "groups", "tenant": "crew", "name": "g",
            "definition": {"filter": "in", "keepWithoutMembers": True}})

    def test_other_users_are_read_only_near_the_quota(self):
        self.node.ctl("users", "generate", "crowd/first")
        user = self.node.api("POST", "/export/users?tenant=crowd").json["items"][0] | {"kind": "users"}
        small = rules("crowd", ""), user | {"name": "u"}
        few = self.requests(*small)
        self.store(*(user | {"name": f"u{number}"} for number in range(2500)))
        self.assertEqual(self.requests(*small), few)
        self.assertIn("Nothing was changed", self.run_import(text_of(user | {"name": "u1"})).stdout)
        for record in small:
            self.assert_refused("TotalStoredRecordBytes", tenant("crowd", TotalStoredRecordBytes=100_000), record)

    def test_a_group_keeps_the_clean_member_that_holds_its_backlog(self):
        self.store({"kind": "groups", "tenant": "shift", "name": "g",
                    "definition": {"filter": "in", "keepWithoutMembers": False}})
        self.client("shift", "one").subscribe("$share/g/in")
        self.fill("shift")
        self.assert_loses("MQTT5Enabled.*group", tenant("shift", MQTT5Enabled=False))
        self.store(tenant("shift", MQTT4Enabled=False, ForceTransient=True))

    def test_the_dry_run_refuses_what_the_cluster_would(self):
        self.store(stream("fixed", partitions=2), sink("fixed"))
        self.assertIn("Nothing was changed", self.run_import(text_of(stream("fixed"))).stdout)
        self.assert_refused("partitions is 2", stream("fixed", partitions=3))
        self.assert_refused("partitions is 1", sink("fixed", partitions=3))
        self.assert_refused("has no stream 'gone'", sink("lost", **{"from": {"stream": "gone"}}))
        self.assert_refused("from.start", stream("lost"), sink("lost", **{"from": {"stream": "s", "start": "soon"}}))
        self.assert_refused("TotalStreamBytes", stream("filed"))
        self.assert_refused("limits.streamBytes", stream("big", size="40MiB"), stream("big", "t", size="40MiB"))
        self.assert_refused("TotalStoredRecordBytes", tenant("tiny", TotalStoredRecordBytes=10), rules("tiny", ""))
        self.store(tenant("filed", TotalStreamBytes="2MiB"), stream("filed"))

    def test_the_dry_run_names_every_change_and_no_secret(self):
        self.store(tenant("shown", TotalConnections=1), rules("shown", "deny publish a"))
        keys = [{"kind": "keys", "name": f"k{number}", "role": "admin", "sha256": "ab" * 32} for number in range(30)]
        http = {"url": "http://127.0.0.1:1/hunter2", "headers": {"X-Own": "hunter2"}}
        text = text_of(tenant("shown", TotalConnections=9), rules("shown", "deny publish b"), rules("shwn", ""), *keys,
                       {"kind": "sinks", "name": "hook", "definition": {"topics": ["a"], "http": http}})
        done = self.run_import(text, "--dry-run")
        for line in ("TotalConnections: 1 -> 9", "line 2: deny publish a -> (none)", "line 2: (none) -> deny publish b",
                     "keys 'k29'\n    role: admin", "http.url: http://127.0.0.1:1/[hidden]"):
            self.assertIn(line, done.stdout)
        self.assertIn("did you mean 'shown'", done.stderr)
        as_json = self.run_import(text, "--dry-run", "--json").stdout
        self.assertEqual(len(json.loads(as_json)["changes"]), 34)
        self.assertNotRegex(done.stdout + done.stderr + as_json, "hunter2|abab")

    def test_only_harmless_fields_of_a_sink_are_shown(self):
        remote = {"address": "127.0.0.1:1", "user": "hunter2"}
        destinations = {
            "custom": {"name": "own", "options": {"name": "hunter2", "tls.keyFile": "hunter2"}},
            "kafka": {"servers": ["127.0.0.1:1"], "topic": "t",
                      "sasl": {"mechanism": "PLAIN", "user": "hunter2", "passwordFile": "file"}},
            "mqtt": remote | {"clientID": "hunter2", "payload": "hunter2"},
            "postgres": remote | {"database": "d", "statement": "select f('hunter2', ${topic})"}}
        text = text_of(*({"kind": "sinks", "name": name, "definition": {"topics": ["a"], name: fields}}
                         for name, fields in destinations.items()))
        done = self.run_import(text, "--dry-run")
        for line in ("custom.name: own", "custom.options.name: [hidden]", "kafka.sasl.mechanism: PLAIN"):
            self.assertIn(line, done.stdout)
        self.assertNotIn("hunter2", done.stdout + done.stderr + self.run_import(text, "--dry-run", "--json").stdout)

    def test_an_edited_file_is_read_and_a_truncated_one_is_not(self):
        whole = text_of(tenant("first"))
        edited = f"\ufeff# Don't remove {{\n{whole}\n  // added\n{json.dumps(tenant('second'), indent=2)}"
        done = self.run_import(edited.replace("\n", "\r\n"), "--dry-run")
        self.assertIn("tenants 'first'\n  tenants 'second'", done.stdout)
        self.assertIn("move that line to the end", done.stderr)
        self.assertIn("remove its quotes", self.run_import(whole.replace(":1}", ':"1"}'), code=64).stderr)
        cut = whole.replace(END, "")
        for text in (cut, cut + whole, whole + cut, whole[:-3], edited[:-1], text_of(tenant("a") | {"users": []})):
            self.run_import(text, code=64)

    def test_an_export_without_a_quorum_mentions_no_change(self):
        node, *others = self.enterContext(harness.Cluster()).start(3)
        harness.wait_until(lambda: all(
            one["rangesComplete"] == one["ranges"] for one in node.api("GET", "/cluster/replicas").json["stores"]))
        for other in others:
            other.kill()
        done = node.ctl("export", "-")
        self.assertIn("cannot be read without a quorum", done.stderr)
        self.assertNotIn("may still", done.stderr)
