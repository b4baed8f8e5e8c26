"""The positions of the readers of streams: resuming, gaps, backlogs and administration."""

import concurrent.futures
import urllib.parse

import test_streams
from destinations import Web
from harness import wait_until
from test_streams import numbers


def position(message):
    return message.topic.split("/")[3]


class ReaderTest(test_streams.StreamTest):
    def readers(self, stream):
        return {one["name"]: one for one in self.node.api("GET", f"/streams/{stream}").json["readers"]}

    def backlog(self, stream, name):
        return self.readers(stream).get(name, {}).get("backlog")

    def filters(self, client):
        return [one["filter"] for one in self.node.api("GET", f"/sessions/{client}").json["subscriptions"]]

    def leave(self, reader, name):
        reader.ping()
        reader.disconnect()
        wait_until(lambda: not self.node.api("GET", f"/sessions/{name}").json["online"])

    def purge(self, stream):
        self.assertEqual(self.node.api("POST", f"/streams/{stream}/purge", {"before": "now"}).status, 200)


class PositionTests(ReaderTest):
    def test_the_last_position_suffices_to_resume(self):
        self.define("resume", partitions=8)
        self.publish("resume/{}", range(200))
        found, start = [], "earliest"
        for _ in range(4):
            with self.replay(f"$replay/resume/{start}/+/#") as reader:
                messages = [reader.receive() for _ in range(50)]
            found += [int(message.payload) for message in messages]
            start = "after=" + position(messages[-1])
        self.assertEqual(sorted(found), list(range(200)))

    def test_a_persistent_session_that_resumes_by_position_has_one_replay(self):
        self.define("again", partitions=2)
        start = "earliest"
        for number in range(20):
            reader = self.replay(f"$replay/again/{start}/+/#", "again", clean=False)
            self.assertEqual(self.filters("again"), [f"$replay/again/{start}/+/#"])
            self.publish("again/{}", [number])
            message = reader.receive()
            self.assertEqual(int(message.payload), number)
            start = "after=" + position(message)
            wait_until(lambda: self.backlog("again", "again") == 0)
            self.leave(reader, "again")

    def test_a_new_replay_repeats_what_the_replaced_one_has_sent_after_its_position(self):
        self.define("rewind")
        self.leave(self.replay("$replay/rewind/earliest/+/#", "rewind", clean=False), "rewind")
        self.publish("rewind/a", range(5))
        reader = self.connect(self.node, "rewind", clean=False)
        messages = [reader.receive() for _ in range(5)]
        self.assertEqual(reader.subscribe(f"$replay/rewind/after={position(messages[1])}/+/#", 1), 1)
        self.assertEqual(numbers(reader, 3), [2, 3, 4])

    def test_a_gap_without_a_next_message_has_a_notice(self):
        self.define("notice", partitions=4)
        self.leave(self.replay("$replay/notice/earliest/+/notice/+/t", "notice", clean=False), "notice")
        self.publish("notice/7/t", range(3))
        self.purge("notice")
        self.assertTrue(self.readers("notice")["notice"]["gap"])
        message = self.connect(self.node, "notice", clean=False).receive()
        self.assertRegex(message.topic, r"-gap/notice/gap/t$")
        self.assertEqual(message.payload, b"")
        self.assertEqual(self.node.api("DELETE", "/streams/notice").status, 204)
        self.define("notice", partitions=4)
        self.publish("notice/7/t", range(5))
        reader = self.replay(f"$replay/notice/after={position(message)}/+/notice/+/t", "recreated")
        self.assertEqual(numbers(reader, 5), [0, 1, 2, 3, 4])

    def test_live_readers_get_only_their_topics(self):
        self.define("live", partitions=2)
        forms = ["live/{}/#", "live/{}/t", "+/{}/+"]
        readers = [self.replay(f"$replay/live/latest/-/{forms[n % 3].format(n)}", f"live{n}", clean=n % 2 == 0)
                   for n in range(30)]
        for _ in range(3):
            self.publish("live/{}/t", range(40))
        for number, reader in enumerate(readers):
            self.assertEqual((numbers(reader, 3), reader.pending()), ([number] * 3, []))

    def test_queued_messages_that_a_rule_has_dropped_are_a_gap(self):
        self.define("denied")
        self.publish("denied/a", range(10))
        reader = self.replay("$replay/denied/earliest/+/#", "denied", clean=False, receive_maximum=1)
        wait_until(lambda: self.node.api("GET", "/sessions/denied").json["queuedMessages"] == 10)
        reader.close()
        text = "default allow\ndeny subscribe $stream/denied\n"
        self.assertIn(self.node.api("PUT", "/rules", {"text": text}).status, (200, 201))
        self.addCleanup(self.node.api, "DELETE", "/rules")
        reader = self.connect(self.node, "denied", clean=False)
        wait_until(lambda: self.readers("denied")["denied"]["gap"])
        self.node.api("DELETE", "/rules")
        self.publish("denied/a", [10])
        messages = [reader.receive()]
        while messages[-1].payload != b"10":
            messages.append(reader.receive())
        self.assertTrue(any("-gap/" in message.topic for message in messages))


class AdministrationTests(ReaderTest):
    def test_a_replay_is_listed_explained_and_deleted(self):
        self.define("listed")
        name = "$replay/listed/latest/+/listed/7/#"
        query = urllib.parse.urlencode({"filter": name})
        for client in ("clean", "stored", "offline"):
            reader = self.replay(name, client, clean=client == "clean")
            if client == "offline":
                self.leave(reader, client)
            self.assertEqual(self.filters(client), [name])
            self.assertEqual(self.readers("listed")[client]["connected"], client != "offline")
            self.assertIn(name, self.node.ctl("streams", "show", "listed").stdout)
            self.assertIn(name, self.node.ctl("why", "--client", client, "--topic", "listed/8").stdout)
            self.assertEqual(self.node.api("GET", "/export/subscriptions").json["items"], [])
            path = f"/sessions/{client}/subscriptions?{query}"
            self.assertEqual([self.node.api("DELETE", path).status for _ in range(2)], [204, 404])
            self.assertEqual((self.filters(client), self.readers("listed")), ([], {}))

    def test_the_backlog_of_a_clean_reader_has_its_unacknowledged_messages(self):
        self.define("open")
        self.publish("open/a", range(30))
        reader = self.replay("$replay/open/earliest/+/#", "open", receive_maximum=10)
        wait_until(lambda: self.readers("open")["open"]["lag"] < 30)
        self.assertEqual(self.backlog("open", "open"), 30)
        self.assertEqual(numbers(reader, 30), list(range(30)))
        wait_until(lambda: self.backlog("open", "open") == 0)

    def test_the_backlog_is_what_is_then_delivered(self):
        self.define("behind", partitions=4)
        expected = {"#": 60, "behind/+/a": 20, "behind/3/a": 1}
        for number, text in enumerate(expected):
            self.leave(self.replay(f"$replay/behind/latest/+/{text}", f"b{number}", clean=False), f"b{number}")
        self.publish("behind/{}/a", range(20))
        self.publish("behind/{}/b", range(40))
        for number, count in enumerate(expected.values()):
            self.assertEqual(self.backlog("behind", f"b{number}"), count)
            reader = self.connect(self.node, f"b{number}", clean=False)
            self.assertEqual((len(numbers(reader, count)), reader.pending()), (count, []))


class RecreationTests(ReaderTest):
    def test_readers_of_the_only_stream_are_refused_or_served(self):
        name = "$replay/only/latest/+/#"
        self.assertEqual(self.connect(self.node, version=4).subscribe(name), 1)
        self.define("only")
        self.leave(self.replay(name, "away", clean=False), "away")
        self.assertEqual(self.node.api("DELETE", "/streams/only").status, 204)
        self.assertEqual(self.node.api("GET", "/streams").json["items"], [])
        self.assertEqual(self.node.ctl("backup", "create", self.cluster.directory / "backup").returncode, 0)
        self.node.restart()
        self.assertEqual(self.connect(self.node, version=4).subscribe(name), 0x80)
        reader = self.connect(self.node, "away", clean=False)
        self.define("only", partitions=2)
        self.publish("only/a", range(3))
        messages = []
        while len(messages) < 3:
            messages += [message for message in [reader.receive()] if message.payload]
        self.assertEqual([int(message.payload) for message in messages], [0, 1, 2])


class SinkTests(ReaderTest):
    def start_sink(self, name, **fields):
        web = Web()
        web.start()
        self.addCleanup(web.stop)
        self.define(name, partitions=4)
        sink = {"topics": [f"{name}/#"], "http": {"url": web.url}} | fields
        source = {"from": {"stream": name, "start": "latest"}}
        self.assertEqual(self.node.api("PUT", f"/sinks/{name}", sink | source).status, 201)
        self.assertEqual(self.node.api("POST", f"/sinks/{name}/pause").status, 200)
        self.publish(name + "/{}", range(50))
        return web, sink

    def sink(self, name):
        return self.node.api("GET", f"/sinks/{name}").json

    def test_unread_messages_are_in_the_backlog_and_sent_when_from_is_removed(self):
        web, sink = self.start_sink("edited", partitions=2)
        self.assertEqual((self.sink("edited")["backlog"], self.backlog("edited", "edited")), (50, 50))
        self.assertEqual(self.node.api("PUT", "/sinks/edited", sink).status, 200)
        status = self.sink("edited")
        self.assertEqual((status["backlog"], status["dropped"]), (50, 0))
        self.assertEqual(self.readers("edited"), {})
        self.publish("edited/a", ["new"])
        self.node.api("POST", "/sinks/edited/resume")
        wait_until(lambda: ("edited/a", "new") in web.messages())
        self.assertEqual(web.messages()[50:], [("edited/a", "new")])

    def test_a_change_of_from_can_be_undone_before_its_backlog_is_sent(self):
        web, sink = self.start_sink("undone", partitions=2)
        for number, definition in enumerate([sink, sink | {"from": {"stream": "undone", "start": "latest"}}] * 2):
            self.assertEqual(self.node.api("PUT", "/sinks/undone", definition).status, 200)
            self.publish("undone/a", [f"new {number}"])
        self.node.api("POST", "/sinks/undone/resume")
        wait_until(lambda: len(set(web.messages())) == 54)

    def test_a_sink_needs_no_stream_for_new_messages_once_from_is_removed_again(self):
        web = Web()
        web.start()
        self.addCleanup(web.stop)
        self.define("brief", partitions=4)
        sink = {"topics": ["brief/#"], "http": {"url": web.url}, "partitions": 3}
        self.assertEqual(self.node.api("PUT", "/sinks/brief", sink).status, 201)
        self.assertEqual(self.node.api("POST", "/sinks/brief/pause").status, 200)
        for number, definition in enumerate([sink | {"from": {"stream": "brief", "start": "latest"}}, sink]):
            self.publish("brief/a", [number])
            self.assertEqual(self.node.api("PUT", "/sinks/brief", definition).status, 200)
        self.assertEqual(self.node.api("PUT", "/streams/brief", {"topics": ["brief/other"]}).status, 200)
        self.publish("brief/a", [2])
        self.node.api("POST", "/sinks/brief/resume")
        wait_until(lambda: len(web.messages()) >= 3)
        self.assertEqual(web.messages(), [("brief/a", str(number)) for number in range(3)])

    def test_a_sink_that_waits_to_return_to_its_stream_follows_the_topics_of_the_stream(self):
        web, sink = self.start_sink("widened")
        for definition in sink, {"http": sink["http"], "from": {"stream": "widened", "start": "latest"}}:
            self.assertEqual(self.node.api("PUT", "/sinks/widened", definition).status, 200)
        self.assertEqual(self.node.api("PUT", "/streams/widened", {"topics": ["widened/#", "added"]}).status, 200)
        self.publish("added", ["new"])
        self.node.api("POST", "/sinks/widened/resume")
        wait_until(lambda: ("added", "new") in web.messages())

    def test_a_stream_stays_until_a_sink_that_leaves_it_has_sent_its_backlog(self):
        web, sink = self.start_sink("needed")
        self.define("next", topics=["needed/#"])
        other = sink | {"from": {"stream": "next", "start": "latest"}}
        self.assertEqual(self.node.api("PUT", "/sinks/needed", sink).status, 200)
        for response in [self.node.api("PUT", "/sinks/needed", other), self.node.api("DELETE", "/streams/needed")]:
            self.assertEqual(response.status, 409)
            self.assertIn("backlog of 50 messages", response.text)
        self.node.api("POST", "/sinks/needed/resume")
        wait_until(lambda: (len(web.messages()), self.sink("needed")["backlog"]) == (50, 0))
        self.assertEqual(self.node.api("PUT", "/sinks/needed", other).status, 200)
        self.assertEqual(self.node.api("DELETE", "/streams/needed").status, 204)

    def test_messages_that_expire_in_the_stream_are_counted(self):
        web, _ = self.start_sink("stale")
        with self.node.connect() as client:
            for _ in range(5):
                self.assertEqual(client.publish("stale/a", "old", message_expiry=1), 0)
        wait_until(lambda: not self.node.api("GET", "/streams/stale/messages?filter=stale/a").json["items"])
        self.node.api("POST", "/sinks/stale/resume")
        wait_until(lambda: (len(web.messages()), self.sink("stale")["dropped"]) == (50, 5))

    def test_deleting_a_sink_leaves_its_unread_messages_in_the_stream(self):
        self.start_sink("left")
        self.assertEqual(self.node.api("DELETE", "/sinks/left").status, 204)
        self.assertEqual(self.node.api("GET", "/streams/left").json["messages"], 50)

    def test_a_running_sink_misses_nothing_when_it_moves_to_the_end_of_a_stream(self):
        web = Web()
        web.start()
        self.addCleanup(web.stop)
        self.define("moved", partitions=4)
        sink = {"topics": ["moved/#"], "partitions": 3, "http": {"url": web.url}}
        self.assertEqual(self.node.api("PUT", "/sinks/moved", sink).status, 201)
        source = {"from": {"stream": "moved", "start": "latest"}}
        sent = set()
        with self.node.connect(timeout=60) as client, concurrent.futures.ThreadPoolExecutor() as pool:
            change = pool.submit(self.node.api, "PUT", "/sinks/moved", sink | source)
            while not change.done():
                message = (f"moved/{len(sent)}", "text")
                self.assertEqual(client.publish(*message), 0)
                sent.add(message)
        self.assertEqual(change.result().status, 200)
        wait_until(lambda: sent <= set(web.messages()))
        self.assertEqual(len(web.messages()), len(sent))

    def test_a_recreated_stream_counts_the_unread_messages_and_is_read_from_its_beginning(self):
        web, _ = self.start_sink("renewed")
        refusal = self.node.api("DELETE", "/streams/renewed")
        self.assertEqual((refusal.status, refusal.json["code"]), (409, "wouldDiscard"))
        self.assertRegex(refusal.json["detail"], "sink 'renewed' has not read 50 .*--purge")
        self.assertEqual(self.node.ctl("streams", "delete", "renewed", "--purge").returncode, 0)
        self.define("renewed")
        self.publish("renewed/a", ["new"])
        self.node.api("POST", "/sinks/renewed/resume")
        wait_until(lambda: ("renewed/a", "new") in web.messages())
        self.assertEqual(len(web.messages()) + self.sink("renewed")["dropped"], 51)


class ClusterTests(ReaderTest):
    node_count = 3

    def test_the_readers_of_every_loop_are_listed(self):
        self.define("spread")
        for number in range(12):
            self.connect(self.nodes[number % 3], f"r{number}").subscribe("$stream/spread")
        status = self.node.api("GET", "/streams/spread").json
        self.assertEqual((status["readerCount"], status["readersComplete"]), (12, True))
