"""The alert about nodes whose rule files differ."""

import harness


class RuleFileTests(harness.ClusterTest):
    node_count = 3

    def use(self, number, text):
        node, path = self.nodes[number], self.cluster.write(f"rules-{number}", text)
        node.config.write_text(f"authorisation: {{file: '{path}'}}\n")
        self.assertEqual(node.api("POST", "/reload").status, 200)

    def alert_count(self):
        return self.node.api("GET", "/cluster/alerts").text.count("ApusRuleFilesDiffer")

    def test_the_node_with_another_file_has_an_alert_until_it_is_reloaded(self):
        self.assertEqual(self.alert_count(), 0)
        for number, default in enumerate(("allow", "allow", "deny")):
            self.use(number, f"default {default}\n")
        harness.wait_until(lambda: self.alert_count() == 1)
        self.use(2, "default allow\n")
        self.assertEqual(self.alert_count(), 0)
