"""What the defaults keep for a device that is offline, and what the API and the log say of the rest."""

import harness
from harness import wait_until


class OfflineDeviceTests(harness.ClusterTest):
    @classmethod
    def options(cls):
        return {"tenantDefaults.AutoSubscribe": "commands/%c,hints/%c qos=0"}

    def leave(self, name, own=None):
        with self.connect(self.node, name, clean=False, version=4) as device:
            if own:
                device.subscribe(own, qos=0)
        wait_until(lambda: "disconnectedAt" in self.node.api("GET", f"/sessions/{name}").json)

    def levels(self, name):
        return {one["filter"]: one["qos"] for one in self.node.api("GET", f"/sessions/{name}").json["subscriptions"]}

    def test_new_subscriptions_of_a_persistent_session_default_to_qos_1(self):
        self.leave("pump")
        self.node.api("POST", "/sessions/pump/subscriptions", {"filter": "added"})
        self.assertEqual(self.levels("pump"), {"commands/pump": 1, "hints/pump": 0, "added": 1})
        self.leave("valve", own="commands/valve")
        self.leave("valve")
        self.assertEqual(self.levels("valve")["commands/valve"], 0)
        self.connect(self.node, "clean")
        self.node.api("POST", "/sessions/clean/subscriptions", {"filter": "added"})
        self.assertEqual(set(self.levels("clean").values()), {0})

    def test_a_publish_has_the_same_outcome_with_and_without_a_key(self):
        self.leave("lamp")
        for number, (topic, qos, outcome) in enumerate([
                ("commands/lamp", 1, "delivered"), ("commands/lamp", 0, "dropped"), ("hints/lamp", 1, "dropped"),
                ("nobody", 1, "noMatchingSubscribers")]):
            message = {"topic": topic, "qos": qos}
            self.assertEqual(self.node.api("POST", "/publish", message).json, {"outcome": outcome})
            self.assertEqual(self.node.api("PUT", f"/messages/key-{number}", message).json, {"outcome": outcome})

    def test_the_log_names_the_topic_of_an_expired_message(self):
        self.leave("door")
        self.node.api("POST", "/publish", {"topic": "commands/door", "messageExpiryInterval": 1})
        wait_until(lambda: "reason='expired' dropCount=1 detail='topic commands/door'" in self.node.log)

    def test_a_copy_spares_a_retained_message_from_elsewhere(self):
        def copy(**states):
            rows = [{"topic": topic, "payload": payload} for topic, payload in states.items()]
            outcome = self.node.api("POST", "/import/retained?copy=true", {"retained": rows}).json
            return outcome["created"], outcome["replaced"], outcome["skipped"]

        self.assertEqual(copy(valve="open", pump="off"), (2, 0, 0))
        self.connect(self.node).publish("valve", "closed", retain=True)
        self.assertEqual(copy(valve="open", pump="on"), (0, 1, 1))
        self.assertEqual([self.node.api("GET", f"/retained/{topic}").json["payload"] for topic in ("valve", "pump")],
                         ["closed", "on"])
