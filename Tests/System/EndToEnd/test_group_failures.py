"""Messages that hold a declared group up: limits on deliveries and time, `skip`, and dead letters."""

import harness
from group_consumers import POISON, Consumers
from mqtt_client import DISCONNECT, PUBACK, SUBSCRIBE, UNSUBSCRIBE, Message, prefixed


class GroupFailureTests(harness.ClusterTest):
    """The clients and the API use a front node. Each test has a group of its own."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start_with_front({"loops": 2})
        cls.node = cls.cluster.nodes[-1]

    def setUp(self):
        self.name = self._testMethodName.removeprefix("test_").replace("_", "-")[:40]
        self.path, self.subscription = f"/groups/{self.name}", f"$share/{self.name}/{self.name}/#"

    def ctl(self, command, *arguments):
        done = self.node.ctl("groups", command, self.name, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def declare(self, *arguments):
        self.ctl("set", "--filter", f"{self.name}/#", "--strategy", "topic[1]", "--keep-without-members", *arguments)

    def publish(self, *messages):
        sender = self.connect(self.node, timeout=harness.PATIENCE_SECONDS)
        batch = [Message(f"{self.name}/{key}", payload, 1, False, {}) for key, payload in messages]
        self.assertEqual(set(sender.publish_all(batch)), {0})

    def consumers(self, clean=True):
        consumers = Consumers(
            lambda number: self.node.connect(f"{self.name}-{number}", clean=clean, timeout=harness.PATIENCE_SECONDS),
            self.subscription)
        self.addCleanup(consumers.stop)
        return consumers

    def member(self, **options):
        member = self.connect(self.node, timeout=harness.PATIENCE_SECONDS, **options)
        self.assertEqual(member.subscribe(self.subscription), 1)
        return member

    def status(self):
        return harness.wait_until(lambda: self.node.api("GET", self.path).json.get("status"))

    def letters(self):
        return self.node.api("GET", self.path + "/dead-letters").json["items"]

    def check_poison(self, clean):
        self.declare("--max-deliveries", "3")
        self.publish(*((number % 10, POISON if number == 25 else str(number)) for number in range(201)))
        consumers = self.consumers(clean)
        harness.wait_until(lambda: consumers.count == 200 and self.status()["queuedMessages"] == 0)
        self.assertTrue(consumers.is_in_order)
        self.assertEqual({(one["topic"], one["payload"]) for one in self.letters()}, {(f"{self.name}/5", "poison")})
        self.assertIn("no member has acknowledged it", self.ctl("dead-letters"))
        self.assertEqual(self.node.api("DELETE", self.path).json["code"], "notEmpty")
        consumers.is_fixed = True
        self.ctl("dead-letters", "--replay")
        harness.wait_until(lambda: consumers.count == 201)
        self.assertEqual(self.letters(), [])

    def test_clean_members_lose_only_the_poison(self):
        self.check_poison(clean=True)

    def test_persistent_members_lose_only_the_poison(self):
        self.check_poison(clean=False)

    def test_a_poison_of_another_group_blames_nothing(self):
        self.declare("--max-deliveries", "3")
        other = {"filter": "other/#", "strategy": "topic", "keepWithoutMembers": True, "maxDeliveries": 9}
        self.assertEqual(self.node.api("PUT", "/groups/other", other).status, 201)
        self.connect(self.node, timeout=harness.PATIENCE_SECONDS).publish("other/1", POISON)
        self.publish(*((number % 10, str(number)) for number in range(100)))
        consumers = Consumers(lambda _: self.node.connect(timeout=harness.PATIENCE_SECONDS),
                              ["$share/other/other/#", self.subscription], count=1)
        self.addCleanup(consumers.stop)
        harness.wait_until(lambda: self.node.api("GET", "/groups/other/dead-letters").json["items"])
        harness.wait_until(lambda: self.status()["queuedMessages"] == 0)
        self.assertEqual((self.letters(), consumers.count), ([], 100))

    def test_workers_that_leave_after_one_message_make_no_letters(self):
        self.declare("--max-deliveries", "2")
        self.publish(*((number, str(number)) for number in range(20)))
        done = set()

        def work():
            with self.node.connect(timeout=harness.PATIENCE_SECONDS) as member:
                member.send(SUBSCRIBE, b"\0\1\0" + prefixed(self.subscription) + b"\1", 2)
                _, packet_id, payload = harness.wait_until(lambda: next(member.unacknowledged(), None))
                member.send(PUBACK, packet_id)
                done.add(bytes(payload))
                # The member leaves while it holds the next message.
                harness.wait_until(lambda: len(done) == 20 or list(member.unacknowledged()))
                member.send(DISCONNECT)
                with self.assertRaises(ConnectionError):
                    harness.wait_until(lambda: list(member.unacknowledged()) is None)
            return len(done) == 20
        harness.wait_until(work)
        self.assertEqual(self.letters(), [])

    def test_without_a_limit_the_message_is_named_and_can_be_skipped(self):
        self.declare()
        self.assertEqual(self.node.api("POST", self.path + "/skip").status, 409)
        self.publish(("odd", POISON), *((number % 10, str(number)) for number in range(100)))
        consumers = self.consumers()
        harness.wait_until(lambda: consumers.crashes > 5)
        blocker = harness.wait_until(lambda: self.status().get("blockedBy"))
        self.assertEqual((blocker["code"], blocker["topic"], self.letters()), ("returning", f"{self.name}/odd", []))
        self.ctl("skip", "--sequence", blocker["sequence"])
        harness.wait_until(lambda: consumers.count == 100)
        self.assertEqual([one["payload"] for one in self.letters()], ["poison"])
        self.ctl("delete", "--purge")
        self.declare()
        self.assertEqual(self.letters(), [])

    def test_dead_letters_survive_a_restore(self):
        self.declare()
        self.publish((1, "kept"))
        self.ctl("skip", "--sequence", 1)
        backup = self.cluster.directory / "backup"
        self.assertEqual(self.node.ctl("backup", "create", backup).returncode, 0)
        with harness.Cluster() as restored:
            node = restored.add_node()
            self.assertEqual(harness.apus("restore", backup, "--data", node.data).returncode, 0)
            node.start()
            letters = node.api("GET", self.path + "/dead-letters").json["items"]
        self.assertEqual([one["payload"] for one in letters], ["kept"])

    def test_an_acknowledged_message_is_not_skipped(self):
        self.declare()
        self.publish((1, "1"))
        self.member().receive()
        harness.wait_until(lambda: self.status()["queuedMessages"] == 0)
        response = self.node.api("POST", self.path + "/skip?sequence=1")
        self.assertEqual((response.status, self.letters()), (409, []))
        self.assertIn("acknowledged meanwhile", response.text)

    def test_a_member_that_misses_the_deadline_is_disconnected(self):
        self.declare("--ack-timeout", "1s", "--max-deliveries", "2")
        self.publish((1, "slow"))
        for _ in range(2):
            member = self.connect(self.node, timeout=harness.PATIENCE_SECONDS)
            # `subscribe` would acknowledge a message that overtakes its SUBACK.
            member.send(SUBSCRIBE, b"\0\1\0" + prefixed(self.subscription) + b"\1", 2)
            with self.assertRaises(ConnectionError):
                harness.wait_until(lambda member=member: list(member.unacknowledged()) is None)
        self.assertEqual([one["payload"] for one in harness.wait_until(self.letters)], ["slow"])
        self.assertIn("ackTimeout", harness.wait_until(lambda: "ackTimeout" in self.node.log and self.node.log))

    def test_skip_reaches_into_a_long_queue_without_members(self):
        self.declare()
        self.publish(*((1, str(number)) for number in range(1, 1001)))
        self.ctl("skip", "--sequence", "900")
        self.assertEqual([one["payload"] for one in self.letters()], ["900"])
        self.assertEqual(self.status()["queuedMessages"], 999)

    def test_a_hung_member_is_named_and_its_backlog_survives_a_kick(self):
        self.ctl("set", "--filter", f"{self.name}/#")
        member = self.member(client_id="hung")
        self.publish((1, "held"))
        blocker = harness.wait_until(lambda: self.status().get("blockedBy"), "the member is named", 90)
        self.assertEqual((blocker["code"], blocker["member"]), ("unacknowledged", "hung"))
        self.assertIn("The member 'hung'", blocker["text"])
        self.assertLess(self.node.api("DELETE", "/sessions/hung").status, 300)
        member.wait_closed()
        self.publish((1, "later"))
        member = self.member()
        self.assertEqual({member.receive().payload for _ in range(2)}, {b"held", b"later"})

    def test_the_deadline_holds_after_unsubscribe(self):
        self.declare("--ack-timeout", "3s")
        member = self.member()
        self.publish((1, "held"))
        harness.wait_until(lambda: list(member.unacknowledged()))
        member.send(UNSUBSCRIBE, b"\0\2\0" + prefixed(self.subscription), 2)
        member.wait_closed()
        self.assertEqual(self.member().receive().payload, b"held")

    def test_a_member_that_subscribes_again_gets_no_message_twice(self):
        self.declare()
        member = self.member()
        self.publish((1, "held"))
        [(_, packet_id, _)] = harness.wait_until(lambda: list(member.unacknowledged()))
        member.unsubscribe(self.subscription)
        member.subscribe(self.subscription)
        self.publish((1, "next"))
        self.assertEqual(member.receive().payload, b"next")
        member.send(PUBACK, packet_id)
        self.publish((1, "last"))
        self.assertEqual(member.receive().payload, b"last")

    def test_a_rejected_message_becomes_a_dead_letter(self):
        self.declare("--max-deliveries", "5")
        for count, clean in enumerate((True, False), 1):
            member = self.member(client_id=f"rejecting-{count}", clean=clean)
            self.publish((1, "bad"))
            [(_, packet_id, _)] = harness.wait_until(lambda member=member: list(member.unacknowledged()))
            member.send(PUBACK, packet_id + b"\x80")
            harness.wait_until(lambda count=count: len(self.letters()) >= count)
            harness.wait_until(lambda: self.status()["queuedMessages"] == 0)
            member.disconnect()
        self.assertIn("rejected", self.letters()[0]["reason"])

    def test_wrong_limits_are_refused(self):
        for field, value in (("maxDeliveries", 1), ("maxDeliveries", "many"), ("ackTimeout", "1ms")):
            response = self.node.api("PUT", self.path, {"filter": "a", field: value})
            self.assertEqual(response.status, 422)
            self.assertIn(field, response.text)
