"""A change of a sink or a group neither discards nor misdirects the messages that it has stored."""

import concurrent.futures
import json

import harness
from destinations import Web, running
from harness import wait_until


class BacklogChangeTests(harness.ClusterTest):
    def put(self, name, definition, query=""):
        response = self.node.api("PUT", f"/sinks/{name}{query}", definition)
        self.assertIn(response.status, (200, 201), response.text)

    def publish(self, topic, *payloads):
        with self.node.connect() as client:
            for payload in payloads:
                self.assertEqual(client.publish(topic, payload), 0)

    def test_each_message_keeps_the_condition_under_which_it_was_queued(self):
        web = running(self, Web())
        sink = {"topics": ["kept/#"], "partitions": 2, "http": {"url": web.url}}
        for wanted, query in [("a", ""), ("b", ""), ("c", "&acceptLoss=true")]:
            self.put("kept", sink | {"where": f"payload == '{wanted}'"}, "?pause=true" + query)
            self.publish(f"kept/{wanted}", "a", "b", "c")
        self.node.restart()
        self.node.api("POST", "/sinks/kept/resume")
        wait_until(lambda: len(web.messages()) >= 3 and self.node.api("GET", "/sinks/kept").json["backlog"] == 0)
        self.assertEqual(sorted(web.messages()), [(f"kept/{wanted}", wanted) for wanted in "abc"])

    def test_a_ninth_condition_for_one_backlog_is_refused(self):
        sink = {"topics": ["many"], "republish": {"topic": "out"}}
        for number in range(9):
            self.put("many", sink | {"where": f"payload == {number}"}, "?pause=true")
            self.publish("many", str(number))
        response = self.node.api("PUT", "/sinks/many", sink | {"where": "payload == 9"})
        self.assertEqual((response.status, response.json["code"]), (409, "wouldDiscard"))
        self.node.api("POST", "/sinks/many/resume")
        self.put("many", sink | {"where": "payload == 9"})

    def test_a_bridge_sends_its_backlog_with_the_old_prefixes(self):
        def bridge(local, remote):
            return {"topics": [local + "#"],
                    "mqtt": {"address": self.node.listeners["tcp"], "localPrefix": local, "remotePrefix": remote}}

        reader = self.connect(self.node)
        reader.subscribe("far/#")
        for local, remote in [("north/", "far/n/"), ("south/", "far/s/")]:
            self.put("bridge", bridge(local, remote), "?pause=true")
            self.publish(local + "1", "text")
        self.node.api("POST", "/sinks/bridge/resume")
        self.assertEqual([reader.receive().topic for _ in range(2)], ["far/n/1", "far/s/1"])

    def test_a_busy_sink_of_a_stream_can_be_changed(self):
        web = running(self, Web())
        self.node.api("PUT", "/streams/busy", {"topics": ["busy"], "keep": {"bytes": "8MiB"}})
        sink = {"from": {"stream": "busy"}, "http": {"url": web.url}}
        self.put("busy", sink | {"where": "payload == 'old'"})
        self.publish("busy", *["old"] * 20)
        with self.node.connect() as client, concurrent.futures.ThreadPoolExecutor() as pool:
            change = pool.submit(self.put, "busy", sink | {"where": "payload == 'new'"})
            while not change.done():
                client.publish("busy", "other")
            change.result()
        self.publish("busy", "old", "new")
        wait_until(lambda: ("busy", "new") in web.messages())
        self.assertEqual(web.messages(), [("busy", "old")] * 20 + [("busy", "new")])

    def test_a_dead_letter_that_the_new_condition_excludes_stays(self):
        sink = {"topics": ["letters"], "republish": {"topic": "out/${payload.a}"}}
        self.put("letters", sink)
        self.publish("letters", json.dumps({"b": 1}))
        wait_until(lambda: self.node.api("GET", "/sinks/letters").json["deadLetters"] == 1)
        self.put("letters", sink | {"where": "exists payload.a"})
        replay = self.node.api("POST", "/sinks/letters/dead-letters/replay").json
        self.assertEqual((replay["replayed"], replay["kept"]), (0, 1))
        self.assertEqual(self.node.api("GET", "/sinks/letters").json["deadLetters"], 1)

    def test_a_group_with_a_backlog_is_deleted_only_with_purge(self):
        self.node.api("PUT", "/groups/jobs", {"filter": "jobs"})
        self.publish("jobs", "1", "2", "3")
        refusal = self.node.ctl("groups", "delete", "jobs")
        self.assertEqual(refusal.returncode, 1)
        self.assertRegex(refusal.stderr, "drops its 3 messages.*--purge")
        self.assertEqual(self.node.api("GET", "/groups/jobs").json["status"]["queuedMessages"], 3)
        self.assertEqual(self.node.ctl("groups", "delete", "jobs", "--purge").returncode, 0)
