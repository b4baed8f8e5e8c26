import ConfigurationFiles
import NodeSetup
import Testing

@Suite("Forms of YAML files")
struct YAMLFormTests {
    private static let text = "loops: 1\nlimits:\n  memory: 2GiB # of eight\nstorage: memory\n"

    private func configuration(_ text: String) throws -> Configuration {
        let outcome = ConfigurationDecoder.decode([try ConfigurationFile.parse(text, path: "f")])
        #expect(outcome.errors.isEmpty, "\(text.debugDescription): \(outcome.errors)")
        return outcome.configuration
    }

    @Test("a file means the same however it was saved")
    func savedForms() throws {
        let text = Self.text
        let expected = try configuration(text)
        #expect(expected.limits.memory == 2 << 30)
        for form in [
            "\u{FEFF}" + text, text.replacing("\n", with: "\r\n"), text.replacing("\n", with: "\r"),
            text.replacing("  ", with: "\t"), text.replacing(" ", with: "\u{A0}"),
            text.replacing("\n", with: "\u{A0}\n\t\n"), text.replacing(": ", with: ":\t"),
            "  " + text.replacing("\n", with: "\n  "),
        ] {
            #expect(try configuration(form) == expected, "\(form.debugDescription)")
        }
    }

    @Test(
        "a line that begins with # is a comment only outside a value",
        arguments: [
            ("|\n  # TYPE a\n  a 1\n    #b\n# comment", "# TYPE a\na 1\n  #b\n"),
            ("|-\n\t#a\n\tb", "#a\nb"), ("\"a\n  #b\"", "a #b"),
            ("a\n\t# \u{1}\u{85}b: c\u{2028}d: e", "a"),
            ("|\n  a\n# b\n  c", "a\n\nc\n"),
        ])
    func numberSigns(written: String, expected: String) throws {
        let quoted = expected.replacing("\n", with: "\\n")
        #expect(
            try ConfigurationFile.parse("body: " + written, path: "f")
                == ConfigurationFile.parse("body: \"\(quoted)\"", path: "f"))
    }

    @Test("a merge key copies settings, and the mapping's own settings win")
    func mergeKeys() throws {
        let tenants = try configuration(
            """
            tenants:
              a: &small {MaximumQoS: 0, RetainEnabled: no}
              b:
                MaximumQoS: 1
                <<: *small
              c: {<<: [{MaximumQoS: 2}, *small]}
            """
        ).tenancy.tenants.sorted { $0.key < $1.key }.map { $0.value.applied(to: .standard) }
        #expect(tenants.map(\.maximumQoS) == [0, 1, 2])
        #expect(tenants.allSatisfy { !$0.retainEnabled })
    }

    @Test("an alias takes the latest anchor of its name, and tags are ignored")
    func anchors() throws {
        let text = "a: &n 1\nb: &n !!str 3\nloops: *n"
        let outcome = ConfigurationDecoder.decode([try ConfigurationFile.parse(text, path: "f")])
        #expect(outcome.configuration.loops == 3)
    }

    @Test("nesting is bounded, also through aliases")
    func depth() {
        let chain = (1...10_000).map { "k\($0): &a\($0) {x: *a\($0 - 1)}\n" }.joined()
        for text in [
            String(repeating: "[", count: 100_000), String(repeating: "- ", count: 100_000) + "x",
            "k0: &a0 x\n" + chain,
        ] {
            #expect(problem(text).hasSuffix("is nested more than 256 levels deep"))
        }
        let deepest = String(repeating: "{a: ", count: 256) + String(repeating: "}", count: 256)
        #expect(problem(deepest).isEmpty)
    }

    @Test("the expansion of aliases is bounded in values and in bytes")
    func expansion() {
        func list(_ item: String, _ count: Int) -> String {
            "[" + Array(repeating: item, count: count).joined(separator: ",") + "]"
        }
        let uses = (1...2_000).map { "k\($0): *a\n" }.joined()
        #expect(problem("k: &a \(list("x", 2_000))\n" + uses).hasSuffix("than 2000000 values"))
        let long = String(repeating: "x", count: 1 << 16)
        #expect(problem("k: &a '\(long)'\n" + uses).hasSuffix("than \(64 << 20) bytes"))
    }

    private func problem(_ text: String) -> String {
        do {
            _ = try ConfigurationFile.parse(text, path: "f")
            return ""
        } catch {
            return error.description
        }
    }

    @Test(
        "an error names the line and the cause",
        arguments: [
            ("log:\n  level: info\nloops: 1\nlog:\n  format: json", "f:4: 'log' appears twice"),
            ("log:\n  level: info\n  level: debug", "f:3: 'level' appears twice"),
            ("loops: 1\ndataDirectory: “/var/apus”", "f:2: has curly quotes"),
            ("log:\n  level: info\n\tformat: json", "f:3: is indented with a tab"),
            ("l\u{0}o\u{0}g", "f:1: is not valid UTF-16"), ("log:\n  <<: 1", "f:2: '<<' needs"),
            ("loops: 1\nlog: a\u{1}b", "f:2: is not YAML"),
            ("a: é\nb: é\nc: a\u{1}b\nd: 1", "f:3: is not YAML: control characters"),
            (
                "log: {level: info,\n  'level': debug}",
                "f:2: 'level' appears twice (first on line 1)"
            ),
            (
                "a: é\nb: %u/",
                "f:2: is not YAML: found character that cannot start any token; a value that "
                    + "begins with % needs quotes"
            ),
            ("loops: 1\nlog: *other", "f:2: is not YAML: found undefined alias"),
            ("log: &self\n  level: *self", "f:2: is not YAML: found undefined alias"),
            ("loops: 1\n---\nloops: 2", "f:2: is not YAML: but found another document"),
        ])
    func errors(text: String, start: String) {
        let error = #expect(throws: OptionError.self) {
            try ConfigurationFile.parse(text, path: "f")
        }
        #expect(error?.description.hasPrefix(start) == true, "\(error?.description ?? "")")
    }
}
