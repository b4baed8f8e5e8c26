import Migration
import Policy
import Testing

/// The expected results follow Docs/Reference/TRANSFER.md, "EMQX's rules".
@Suite struct EMQXRuleTests {
    /// Rules, a request that they allow, and one that they deny.
    private static let conversions = Table.rows(
        #"""
        {allow, all, publish, ["a/#"]}. => u publish a/b => u receive a/b
        {allow, all, subscribe, ["a/+"]}. => u receive a/b => u publish a/b
        {allow, all, all, ["d/${username}"]}. => u publish d/u => v publish d/u
        {allow, all, all, ["d/${clientid}"]}. => u receive d/pump => u receive d/u
        {allow, all, pubsub, ["d/%c"]}. => u publish d/pump => u publish d/%c
        {allow, all, all, ["d/x%c"]}. => u publish d/x%c => u publish d/xpump
        {allow, all, all, [{eq, "${username}"}]}. => u publish ${username} => u publish u
        {deny, all, subscribe, [{eq, "a/+"}]}. {allow, all}. => u receive a/b => u receive $a
        {allow, {username, "u"}, all, ["a"]}. => u publish a => u2 publish a
        {allow, {user, {re, "^u"}}, all, ["a"]}. => u2 publish a => vu publish a
        {allow, {user, {re, "^(u|v)$"}}, all, ["a"]}. => v publish a => v2 publish a
        {allow, {'or', [{user, "u"}, {user, "v"}]}, all, ["a"]}. => v publish a => w publish a
        {allow, {'and', [{user, "u"}, {client, "pump"}]}, all, all}. => u publish a => v publish a
        {deny, {ipaddr, "10.9.9.9/8"}, all, ["a"]}. {allow, all}. => u publish b => u publish a
        {deny, {ipaddr, "10.1.2.4"}, all, ["a"]}. {allow, all}. => u publish a => u publish $a
        {allow, all, {publish, [{retain, false}]}, ["a"]}. => u publish a => u retain a
        {deny, all, {publish, [{qos, 1}]}, ["a"]}. {allow, all}. => u receive a => u publish a
        {deny, all, {publish, [{qos, [0, 2]}]}, ["a"]}. {allow, all}. => u publish a => u publish $a
        % {allow, all}.; {allow, all, all, ["a"]}. => u publish a => u publish b
        {deny, {user, "u"}, all, ["#"]}. {allow, all, all, ["$a"]}. => v receive $a => u receive $a
        """#)

    private static let errors = Table.rows(
        #"""
        % only a comment => has no rules
        {deny, all}.; {permit, all}. => acl.conf:2: is not a rule
        {allow, all, read, ["a"]}. => unknown action
        {allow, {user, {re, "u"}}, all, ["a"]}. => regular expression
        {allow, {user, {re, "^u|v$"}}, all, ["a"]}. => regular expression
        {allow, {user, "u*"}, all, ["a"]}. => would match other clients
        {allow, {user, "u,v"}, all, ["a"]}. => would match other clients
        {allow, {client_attr, "a", "b"}, all, ["a"]}. => selects clients
        {allow, {ipaddr, "10.0.0.0/33"}, all, ["a"]}. => is not a network
        {allow, all, all, ["d/%c"]}. => only EMQX 4
        {allow, all, all, ["${zone}"]}. => placeholder
        {allow, all, all, ["a/#/b"]}. => not a valid filter
        {allow, all, {publish, [{qos, 3}]}, ["a"]}. => invalid option
        """#)

    private func convert(_ text: some StringProtocol) throws -> EMQXRuleFile {
        try EMQXRuleFile(Array(text.utf8), path: "acl.conf", ignoresEq: false)
    }

    @Test("converted rules allow and deny what the manual says", arguments: conversions)
    func conversion(row: [String]) throws {
        let rules = try AccessFileDecoder.decode(Array(convert(row[0]).text.utf8), path: "rules")
        #expect(rules.allows(row[1]))
        #expect(!rules.allows(row[2]))
    }

    @Test("a rule without an equivalent is an error", arguments: errors)
    func error(row: [String]) { Table.expectError(row[1]) { try convert(row[0]) } }

    @Test("a truncated or deeply nested rule is an error")
    func malformed() {
        let rule = #"{allow, {'or', [{user, "u\"v"}]}, all, ["a"]}."#
        for count in 0..<rule.count - 1 {
            Table.expectError("acl.conf") { try convert(rule.prefix(count)) }
        }
        Table.expectError("acl.conf") { try convert(String(repeating: "{", count: 20_000)) }
    }

    @Test("a permission that is appended to the converted rules holds")
    func appended() throws {
        let text = try convert("{deny, all}.").text + "allow publish a\n"
        #expect(try AccessFileDecoder.decode(Array(text.utf8), path: "rules").allows("u publish a"))
    }

    @Test("a file without a final rule for everything gets a warning")
    func noMatch() throws {
        #expect(try convert(#"{allow, all, all, ["a"]}."#).warnings.messages.count == 1)
        #expect(try convert("{deny, all}.").warnings.messages == [])
    }
}
