"""Destinations that are slow or refuse messages, single dead letters, and the state of a bridge."""

import itertools
import json
import threading
import unittest

import destinations
from destinations import Mosquitto, Web, running
from harness import wait_until
from test_connectors import NUMBERS, ConnectorTest


class DestinationTests(ConnectorTest):
    def backlog(self, web, payloads, **http):
        """The sink is paused from the start, because a later pause could reach its owner after the first message."""
        self.name += "_"
        self.use("sinks", self.name)
        response = self.node.api("PUT", self.path + "?pause=true", {"topics": ["t/#"], "http": {"url": web.url} | http})
        self.assertEqual(response.status, 201, response)
        self.publish(*payloads)
        self.node.api("POST", self.path + "/resume")

    def test_a_batch_that_times_out_shrinks(self):
        test_ended = threading.Event()

        def respond(request):
            if len(json.loads(request.body)) > 20:
                test_ended.wait()
            return 200

        web = running(self, Web(respond))
        self.addCleanup(test_ended.set)
        self.backlog(web, NUMBERS, timeout="1s")
        self.expect(backlog=0, deadLetters=0, delivered=30)

    def test_a_rate_limit_changes_no_batch(self):
        statuses = iter([429, 503, 429, 503])
        web = running(self, Web(lambda _: next(statuses, 200)))
        self.backlog(web, NUMBERS)
        self.expect(backlog=0, delivered=30)
        self.assertEqual(len(web.accepted), 1)

    def test_a_backlog_passes_a_limit_of_size_that_answers_429(self):
        sizes = []

        def respond(request):
            sizes.append(len(request.body))
            return 429 if sizes[-1] > sizes[0] // 3 else 200

        web = running(self, Web(respond))
        self.backlog(web, NUMBERS)
        self.expect(backlog=0, delivered=30)
        self.assertEqual([payload for _, payload in web.messages()], NUMBERS)

    def test_a_message_that_gets_500_does_not_stop_other_devices(self):
        web = running(self, Web(lambda request: 500 if b"boot" in request.body else 200))
        self.create(http={"url": web.url})
        odd = self.connect(self.node, "odd")
        for count in (1, 2):
            odd.publish("t/odd", "boot")
            self.publish(*NUMBERS)
            self.expect(backlog=0, deadLetters=count, delivered=30 * count)
        self.assertEqual([payload for _, payload in web.messages()], NUMBERS * 2)

    def test_a_run_of_refusals_blocks_the_sink(self):
        web = running(self, Web(lambda _: 400))
        self.backlog(web, NUMBERS)
        self.expect("in a row", state="blocked", deadLetters=10)
        self.node.api("POST", self.path + "/pause")
        web.respond = lambda _: 200
        self.node.api("POST", self.path + "/resume")
        self.expect(backlog=0, deadLetters=10)
        self.assertEqual([payload for _, payload in web.messages()], NUMBERS[10:])

    def test_a_path_that_is_missing_now_and_then_costs_no_letter(self):
        statuses = itertools.cycle([404, 200, 404, 404, 404, 404, 200])
        web = running(self, Web(lambda request: 404 if "gone" in request.path else next(statuses)))
        self.create(http={"url": web.url + "/${topic}"}, batch={"messages": 1})
        self.publish(*NUMBERS)
        self.publish("0", topic="t/gone")
        self.expect(backlog=0, deadLetters=1, delivered=30)
        self.assertEqual([payload for _, payload in web.messages()], NUMBERS)

    def test_a_message_that_always_gets_403_or_502_is_named(self):
        for status in (403, 502):
            web = running(self, Web(lambda request, status=status: status if b"poison" in request.body else 200))
            self.backlog(web, ["0", "1", "poison", "2"])
            self.expect("on t/1 alone", backlog=2, delivered=2, deadLetters=0)
            self.node.api("DELETE", self.path + "?purge=true")

    def test_a_burst_beyond_the_read_ahead_does_not_block_other_devices(self):
        self.assertEqual(self.node.api("PUT", "/streams/all", {"topics": ["t/#"]}).status, 201)
        self.addCleanup(self.node.api, "DELETE", "/streams/all")
        for status, more in [(400, {"from": {"stream": "all"}}), (400, {}), (413, {})]:
            web = running(self, Web(lambda request, status=status: status if b"picture" in request.body else 200))
            self.create(http={"url": web.url}, **more)
            self.publish(*["picture" * 20_000] * 50, topic="t/camera")
            self.publish(*NUMBERS)
            self.expect(backlog=0, deadLetters=50, delivered=30)
            self.assertEqual([payload for _, payload in web.messages()], NUMBERS)
            self.node.api("DELETE", self.path + "?purge=true")

    def test_an_imported_body_keeps_its_comment_lines_and_its_syntax(self):
        web = running(self, Web(lambda _: 200))
        self.use("sinks", "plain")
        text = (f"name: plain\ntopics: [t/#]\nhttp:\n  url: {web.url}/metrics/job/a\n  format: single\n"
                "  syntax: text\n  body: |\n    # TYPE lamp gauge\n    lamp ${payload}\n")
        self.assertEqual(self.node.ctl("sinks", "import", self.cluster.write("plain", text)).returncode, 0)
        bodies = []
        web.respond = lambda request: bodies.append(request.body) or 200
        self.publish("ON")
        self.expect(delivered=1)
        self.assertEqual(bodies, [b"# TYPE lamp gauge\nlamp ON\n"])

    def test_a_skipped_message_is_read_whole_and_replayed(self):
        culprit = "bad" * 5000
        web = running(self, Web(lambda request: 500 if b"bad" in request.body else 200))
        self.backlog(web, ["1", "2", culprit, "3"])
        self.expect("alone", backlog=2)
        self.assertEqual(self.node.api("POST", self.path + "/skip").status, 204)
        self.expect(backlog=0, deadLetters=1)
        letter = f"{self.path}/dead-letters/" + self.node.api("GET", self.path + "/dead-letters").json["items"][0]["id"]
        self.assertEqual(self.node.api("GET", letter).json["payload"], culprit)
        web.respond = lambda _: 200
        self.assertEqual([self.node.api("POST", letter + "/replay").status for _ in range(2)], [204, 404])
        self.expect(backlog=0, deadLetters=0)
        self.assertEqual([payload for _, payload in web.messages()], ["1", "2", "3", culprit])

    def test_a_letter_from_before_an_outage_is_replayed_despite_its_age(self):
        web = running(self, Web(lambda request: 400 if b"bad" in request.body else 503))
        self.create(http={"url": web.url}, outageMaxAge="1s")
        self.publish("bad")
        self.expect(deadLetters=1)
        self.publish("old")
        self.publish("state", retain=True)
        self.addCleanup(self.publish, "", retain=True)
        self.expect(dropped=1)
        web.respond = lambda _: 200
        self.expect(state="running", backlog=0)
        self.assertEqual(self.node.api("POST", self.path + "/dead-letters/replay").status, 200)
        self.expect(backlog=0, deadLetters=0, delivered=2, dropped=1)
        state, letter = web.members()
        self.assertEqual((state["payload"], letter["payload"]), ("state", "bad"))
        self.assertLessEqual(letter["time"], state["time"])

    def test_a_failed_item_of_a_bulk_response_is_not_delivered(self):
        def respond(request):
            items = [{"index": {"status": 400 if b"bad" in line else 201}} for line in request.body.splitlines()]
            return 200, {}, json.dumps({"errors": True, "items": items}).encode()

        self.backlog(running(self, Web(respond)), ["1", "bad", "2"], format="lines")
        self.expect(backlog=0, delivered=2, deadLetters=1)

    def test_the_history_has_the_backlog(self):
        self.create(http={"url": f"http://{self.silent_address()}"})
        self.publish("1", "2")
        wait_until(lambda: any(
            one["gauges"]["backlog"] == 2 for one in self.node.api("GET", self.path + "/history").json["samples"]))


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class RemoteBrokerTests(ConnectorTest):
    def test_a_source_replays_with_its_corrected_template(self):
        remote, local = running(self, Mosquitto()), self.subscriber(self.node)
        self.create("sources", mqtt={"address": remote.address}, publish={"payload": "${payload.wrong}"})
        self.expect(state="running")
        for payload in ('{"v": 1}', "?", '{"v": 2}'):
            self.connect(remote).publish("t/1", payload)
        self.expect(deadLetters=3)
        definition = self.status["definition"] | {"publish": {"payload": "${payload.v}"}}
        self.assertEqual(self.node.api("PUT", self.path, definition).status, 200)
        replay = self.node.api("POST", self.path + "/dead-letters/replay")
        self.assertEqual(replay.json, {"replayed": 2, "remaining": 0, "kept": 1})
        self.assert_receives(local, "1", "2")

    def test_a_restart_of_the_remote_broker_is_reported_and_repaired(self):
        remote, state = running(self, Mosquitto("persistence false")), self.subscriber(self.node, "state")
        self.create(topics=["r/#"], mqtt={"address": remote.address, "stateTopic": "state", "resendRetained": True})
        self.assert_receives(state, "1")
        self.publish("kept", topic="r/1", retain=True)
        self.expect(backlog=0)
        remote.stop()
        self.assert_receives(state, "0")
        remote.start()
        self.assert_receives(state, "1")
        self.assert_receives(self.subscriber(remote, "r/1"), "kept")


@unittest.skipUnless(destinations.MOSQUITTO, destinations.REMEDY)
class OwnerTests(ConnectorTest):
    node_count = 3

    def test_the_state_topic_follows_the_new_owner(self):
        remote = running(self, Mosquitto())
        for node in self.nodes:
            node.options["node.name"] = f"node-{node.name}"
        self.client.close()
        self.cluster.restart()
        self.create(mqtt={"address": remote.address, "stateTopic": "state"})

        def owner():
            return self.node.api("GET", self.path).json["partitions"][0].get("owner")

        first = wait_until(lambda: (name := owner() or "").startswith("node-") and name)
        self.node.ctl("node", "drain", first)
        wait_until(lambda: owner() not in (first, None))
        self.node.ctl("node", "undrain", first)
        wait_until(lambda: owner() == first and sum(
            value for node in self.nodes for name, value in node.metrics().items() if "sink_partitions{" in name) == 1)
        wait_until(lambda: self.node.api("GET", "/retained/state").json.get("payload") == "1")
