import MQTT
import Policy
import Testing

@Suite struct MountRuleTests {
    @Test(
        "an entry finds the prefix that a receiver of a topic may have",
        arguments: [
            ("legacy/%u/", "legacy/old-7/cmd", "legacy/old-7/"), ("%c-%u/", "a-b/c/d", "a-b/"),
            ("a//", "a//b", "a//"), ("100%%/", "100%/b", "100%/"), ("100%%/", "1000/b", nil),
            ("legacy/%u/", "other/old-7/cmd", nil), ("legacy/%u/", "legacy/old-7", nil),
            ("legacy/%u/", "legacy//cmd", nil), ("%u/", "+/cmd", nil), ("%u/", "$a/cmd", nil),
        ] as [(String, String, String?)])
    func prefixOfTopic(entry: String, topic: String, prefix: String?) throws {
        let rule = try #require(MountRule.list(entry)?.first)
        let found = rule.mountPoint(containing: Array(topic.utf8))
        #expect(found?.prefix == prefix.map { Array($0.utf8) })
    }

    @Test("each condition that matches no listener is named once")
    func unknownListeners() {
        let named = MountedListeners(
            "a/ listener=tcp listener=tpc,b/ listener=t* listener=w*,c/ listener=tpc")
        #expect(named.unknown(among: ["tcp"]) == ["tpc", "w*"])
        #expect(named.warnings(among: [String](), of: "this node").isEmpty)
    }
}
