"""The console's own logic and its bounds, run in the browser."""

from console_test import ConsoleTest
from harness import wait_until
from selenium.webdriver.common.keys import Keys


class ModuleTests(ConsoleTest):
    def setUp(self):
        self.load(self.node)
        self.browser.expect("Local access")

    def test_names_become_words(self):
        words = self.browser.with_module("format.js", "return [...values].map(module.words)", "offlineQoS0", "diskFull")
        self.assertEqual(words, ["offline QoS 0", "disk full"])

    def test_durations_from_a_minute_on_are_whole(self):
        cases = {0.00125: "1.25 ms", 60: "1 min", 90: "90 s", 121: "2 min", 3600: "1 h", 5400: "90 min", 200000: "2 d"}
        texts = self.browser.with_module("format.js", "return [...values].map(module.duration)", *cases)
        self.assertEqual(texts, list(cases.values()))

    def test_indenting_json_changes_no_token(self):
        text = self.browser.with_module(
            "payload.js", "return new module.PayloadView({payload: values[0]}).body.textContent",
            r'{"2":12345678901234567890,"1":[1.50,{}],"1":"a\",: {"}')
        self.assertEqual(text.split("\n"), [
            "{", '  "2": 12345678901234567890,', '  "1": [', "    1.50,", "    {}", "  ],", r'  "1": "a\",: {"', "}"])

    def test_a_diff_has_only_the_changes_and_their_context(self):
        lines = self.browser.with_module(
            "diff.js", "return [...module.diffView(...values)[1].children].map(line => line.textContent)",
            "\n".join("abcdefghi"), "\n".join("bcdefgXi"))
        self.assertEqual(lines, ["- a", "  b", "  c", "⋯", "  f", "  g", "- h", "+ X", "  i"])

    def test_the_topic_index_is_bounded_and_still_counts_every_message(self):
        figures = self.browser.with_module("topic-index.js", """
            const index = new module.TopicIndex();
            index.addWatched(Array.from({length: 30000}, (_, n) => ({topic: `a/${n}`, count: 2})));
            index.addWatched(Array.from({length: 100}, () => ({topic: 'a/0', payload: 'x'})));
            const [a] = index.root.children;
            return [a.children.length, a.messageCount, a.children[0].history.length, index.isOverflowing]""")
        self.assertEqual(figures, [10000, 60100, 20, True])

    def test_a_large_tree_has_elements_only_for_its_visible_rows(self):
        client = self.connect(self.node)
        for number in range(3000):
            client.publish(f"fleet/{number}", f"value {number}", qos=int(number % 100 == 99), retain=True)
        browser = self.open("Topics")
        browser.expect("3,000 topics")
        browser.fill(search=Keys.TAB)
        browser.press(Keys.END)
        browser.expect("value 2999", "[aria-selected=true]")
        self.assertLess(browser.count(".tree-row"), 60)

    def test_a_long_list_says_that_it_is_loaded_in_part(self):
        for start in [0, 600]:
            self.node.api("POST", "/import/bans", {"bans": [{"client": f"c{start + n}"} for n in range(600)]})
        browser = self.open("Bans")
        browser.expect("Only the first 1,000 found")
        browser.click("Load more")
        browser.expect("1 to 50 of 1,200")

    def test_a_watch_goes_on_after_the_node_has_lost_it(self):
        browser = self.open("Topics")
        browser.fill(filter="back" + Keys.ENTER)
        browser.expect("running")
        trace = wait_until(lambda: browser.run(
            "performance.clearResourceTimings(); return new Promise(done => setTimeout(() => done("
            "performance.getEntriesByType('resource').at(-1)?.name.match(/.traces.\\w+/)?.[0]), 700))"))
        self.assertEqual(self.node.api("DELETE", trace).status, 204)
        browser.expect("interrupted")
        browser.expect("running")
        self.connect(self.node).publish("back", "again")
        browser.expect("again", ".tree")

    def test_the_tree_marks_only_values_that_are_still_retained(self):
        client = self.connect(self.node)
        for topic in ["lamp/a", "lamp/b"]:
            client.publish(topic, "on", retain=True)
        browser = self.visit("topics?filter=lamp/+")
        browser.expect("retained\nretained", ".tree .badge")
        client.publish("lamp/a", "off")
        self.node.api("DELETE", "/retained/lamp%2Fb")
        wait_until(lambda: browser.text(".tree .badge") == "deleted")

    def test_a_chart_draws_no_line_across_missing_values_or_samples(self):
        segments = self.browser.with_module("time-chart.js", """
            const view = new module.TimeChart({title: '', format: String, gapMilliseconds: 15000,
                series: () => [['', sample => sample.y]]}, new AbortController().signal);
            document.body.append(view.element);
            view.draw([0, 1, 2, 3, 4, 9, 10].map(n => ({time: n * 10000, y: n === 2 ? undefined : 1})));
            return view.chart.getDatasetMeta(0).dataset.segments.map(({start, end}) => [start, end])""")
        self.assertEqual(segments, [[0, 1], [3, 4], [6, 7]])
