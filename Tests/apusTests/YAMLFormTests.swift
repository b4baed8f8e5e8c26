import ConfigurationFiles
import Policy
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

    @Test(
        "an error names the line and the cause",
        arguments: [
            ("log:\n  level: info\nloops: 1\nlog:\n  format: json", "f:4: 'log' appears twice"),
            ("log:\n  level: info\n  level: debug", "f:3: 'level' appears twice"),
            ("loops: 1\ndataDirectory: “/var/apus”", "f:2: has curly quotes"),
            ("log:\n  level: info\n\tformat: json", "f:3: is indented with a tab"),
            ("l\u{0}o\u{0}g\u{0}", "f:1: is UTF-16"), ("log:\n  <<: 1", "f:2: '<<' needs"),
            ("loops: 1\nlog: a\u{1}b", "f:2: is not YAML"),
        ])
    func errors(text: String, start: String) {
        let error = #expect(throws: OptionError.self) {
            try ConfigurationFile.parse(text, path: "f")
        }
        #expect(error?.description.hasPrefix(start) == true, "\(error?.description ?? "")")
    }
}
