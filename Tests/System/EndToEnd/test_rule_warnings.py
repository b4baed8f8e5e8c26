"""The errors and warnings about rules that an earlier line or another rule set overrules."""

import json
import unittest

import harness

PUMPS = "default deny\nallow publish pumps/%u/temperature\n"
APPENDED = "default deny\nallow publish,subscribe plant/#\ndeny publish,subscribe # user=guest\n"


class RuleWarningTests(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(harness.Cluster())
        self.node = self.cluster.start()[0]

    def store(self, text, *arguments):
        done = self.node.ctl("rules", "import", "-", *arguments, stdin=text)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def refusal(self, text):
        done = self.node.ctl("rules", "import", "-", stdin=text)
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr

    def use_file(self, text, rule_format):
        section = {"file": str(self.cluster.write("rules", text)), "format": rule_format}
        self.node.config.write_text(json.dumps({"authorisation": section}))
        self.assertEqual(self.node.api("POST", "/reload").status, 200)

    def test_a_denial_that_earlier_lines_cover_is_refused_with_the_first(self):
        for first, second in [
            ("allow publish,subscribe plant/#", "deny publish plant/+/commands user=guest"),
            ("allow subscribe users/%u/#", "deny subscribe users/%u/secret"),
            ("allow publish a/# network=10.0.0.0/8", "deny publish a/b network=10.1.0.0/16 qos=1"),
            ("allow connect client=pump-*", "deny connect client=pump-7"),
        ]:
            with self.subTest(second):
                self.assertIn(":3: has no effect, because line 2", self.refusal(f"default deny\n{first}\n{second}\n"))
        self.assertEqual(self.node.api("GET", "/rules").status, 404)

    def test_a_permission_that_earlier_lines_cover_is_named(self):
        text = "default deny\ndeny publish #\nallow publish news user=editor\n"
        self.assertIn(":3: has no effect, because line 2", self.store(text))

    def test_a_denial_that_fails_for_one_action_is_named(self):
        text = "default allow\nallow publish plant/#\ndeny publish,subscribe plant/+/commands user=guest\n"
        self.assertIn(":3: has only part of its effect, because line 2", self.store(text))

    def test_the_last_rule_of_a_set_with_many_filters_is_checked(self):
        def rule(effect, number):
            return f"{effect} publish " + " ".join(f"{effect}/{number}/{one}" for one in range(100)) + "\n"

        text = "".join(rule(effect, number) for number in range(60) for effect in ("deny", "allow"))
        self.store(f"default deny\n{text}")
        self.assertIn(":122: has no effect", self.refusal(f"default deny\n{text}deny publish allow/7/7\n"))

    def test_an_exception_causes_no_warning(self):
        for first, second in [
            ("deny publish plant/+/commands user=guest", "allow publish,subscribe plant/#"),
            ("allow publish plant/# user=ann", "deny publish plant/#\nallow publish #"),
            ("allow publish plant/# listener=tcp", "deny publish plant/a\nallow publish #"),
            ("allow subscribe a", "deny publish,subscribe a\nallow publish #"),
            ("allow subscribe a", "deny publish,subscribe #"),
            ("allow subscribe #", "deny subscribe $share/archive/#"),
            ("allow publish #", "deny publish $delayed/#"),
        ]:
            with self.subTest(second):
                self.assertEqual(self.store(f"default deny\n{first}\n{second}\n"), "")

    def test_a_rule_file_with_an_appended_revocation_is_refused_and_the_old_rules_stay(self):
        self.use_file("default deny\nallow publish pumps/#\n", "apus")
        self.cluster.write("rules", APPENDED)
        self.assertIn("rules:3: has no effect, because line 2", self.node.api("POST", "/reload").text)
        done = harness.apus("check", str(self.node.config))
        self.assertEqual(done.returncode, 1)
        self.assertIn("move it above line 2", done.stderr)
        with self.node.connect() as client:
            self.assertEqual([client.publish("pumps/a"), client.publish("plant/a")], [16, 0x87])

    def test_a_denial_that_is_stored_or_exported_blocks_no_change(self):
        self.assertFalse(self.node.api("POST", "/rules/check", {"text": APPENDED}).json["valid"])
        self.assertEqual(self.node.api("PUT", "/rules", {"text": APPENDED}).status, 422)
        self.assertEqual(self.node.api("PUT", "/rules", {"text": APPENDED, "keepIneffective": True}).status, 201)
        changed = "allow publish news\n" + APPENDED
        self.assertIn(":4: has no effect", self.store(changed))
        self.assertIn(":5: has no effect", self.refusal(changed + "deny publish plant/b\n"))
        for group, target in (["rules"], []), ([], ["-"]):
            exported = self.node.ctl(*group, "export", *target).stdout
            self.node.api("DELETE", "/rules")
            done = self.node.ctl(*group, "import", "-", stdin=exported)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(self.node.api("GET", "/rules").json["text"], changed)

    def test_a_migration_turns_such_a_denial_into_a_comment(self):
        source = self.cluster.write("acl.conf", '{allow, all, all, ["a/#"]}.\n{deny, all, publish, ["a/b"]}.\n')
        text = harness.apus("migrate", "emqx", source).stdout
        self.assertIn("# No effect below line 2: deny publish", text)
        self.assertEqual(self.store(text), "")

    def test_a_second_set_is_told_what_it_overrules_and_what_overrules_it(self):
        self.assertEqual(self.store(PUMPS), "")
        warnings = self.store("default deny\nallow subscribe pumps/# user=dashboard\n", "--tenant", "default")
        self.assertIn("further rule set beside the cluster's rules", warnings)
        self.assertIn(":2: allows subscribing to 'pumps/#', but the default of the cluster's rules overrules", warnings)
        self.assertIn("overrules line 2 of the cluster's rules", warnings)

    def test_the_set_of_the_cluster_is_told_of_a_tenant_that_overrules_it(self):
        self.store(PUMPS, "--tenant", "default")
        self.assertIn("see the rules of tenant 'default'", self.node.ctl("rules", "show").stderr)
        warnings = self.store(PUMPS + "allow publish news/# user=editor\n")
        self.assertIn(":3: allows publishing to 'news/#', but the default of the rules of tenant 'default'", warnings)
        self.assertNotIn(":2:", warnings)

    def test_a_set_within_a_permissive_one_is_only_told_of_that_one(self):
        self.store("default allow\ndeny publish pumps/+/secret\n")
        self.assertEqual(len(self.store(PUMPS, "--tenant", "acme").splitlines()), 2)
        self.assertNotIn("overrule", self.store(PUMPS + "allow publish pumps/#\n", "--tenant", "acme"))

    def test_a_set_beside_a_rule_file_is_told_what_it_takes_away(self):
        text = "user camera\ntopic write events/#\n"
        self.use_file(text, "mosquitto")
        self.assertEqual(self.node.api("GET", "/rules/file").json["text"], text)
        warnings = self.store(PUMPS)
        self.assertIn("denies publishing to 'events/#', and so overrules line 2 of the node's rule file", warnings)
        self.assertIn("refuses broad subscriptions", warnings)

    def test_a_copy_of_the_rule_file_is_told_of_no_loss(self):
        text = "user camera\ntopic write events/#\npattern read pumps/%u/#\n"
        self.use_file(text, "mosquitto")
        self.assertNotRegex(self.store(text, "--format", "mosquitto"), "refuses broad|overrules")

    def test_the_key_of_a_tenant_learns_no_topic_of_the_cluster(self):
        self.store("default deny\nallow publish hidden/#\n")
        key = self.node.api("POST", "/keys", {"name": "own", "role": "admin", "tenant": "acme"}).json["key"]
        response = self.node.api("PUT", "/rules", {"text": PUMPS}, key=key)
        self.assertIn("overrules that", response.text)
        self.assertNotIn("hidden", response.text)
