import NodeSetup
import Testing

@Suite("Warnings about listeners")
struct AccessSummaryTests {
    private func configuration(_ arguments: String) -> Configuration {
        let options = OptionSources.commandLine(arguments.split(separator: " ").map(String.init))
        let outcome = ConfigurationDecoder.decode(options.options)
        #expect(outcome.errors.isEmpty, "\(outcome.errors)")
        return outcome.configuration
    }

    private static let mutual =
        "listeners.tls=:1 listeners.tls.certificates=a listeners.tls.keys=b "
        + "listeners.tls.clientCertificate=required listeners.tls.authorities=c"

    /// Each row has the options and a part of the single expected warning, or an empty string for
    /// no warning.
    static let cases: [(arguments: String, words: String)] = [
        ("loops=1", ""), ("listeners.tcp=0.0.0.0:1", "refuses every client, also from this"),
        ("listeners.tcp=:1 authentication.order=store,anonymous", "refuses every anonymous client"),
        ("listeners.tcp=:1 authentication.anonymous=everywhere", "anyone who reaches"),
        ("authentication.order=store authentication.anonymous=everywhere", "has no effect"),
        ("listeners.tcp=:1 authentication.order=password authentication.passwordFile=p", ""),
        ("listeners.tcp=127.0.0.1:1 authentication.order=certificate", "does not request"),
        ("listeners.tcp.proxyProtocol=on listeners.tcp.trustedNetworks=::1", "refuses every"),
        (mutual, "add certificate to authentication.order"),
        (mutual + " authentication.order=certificate", ""),
        ("listeners.tcp.clientCertificate=optional", "has no TLS"),
        ("listeners.http.trustedNetworks=127.0.0.1", "need admin.apiKeyFile"),
    ]

    @Test("a listener that cannot work as configured causes a warning", arguments: Self.cases)
    func warnings(arguments: String, words: String) {
        let warnings = AccessSummary.warnings(configuration(arguments))
        #expect(warnings.map { $0.contains(words) } == (words.isEmpty ? [] : [true]), "\(warnings)")
    }

    @Test("the summary says when no rules are in force")
    func summary() {
        #expect(AccessSummary.lines(configuration("loops=1"))[1].hasPrefix("authorisation: none"))
        #expect(
            AccessSummary.lines(configuration("authorisation.file=acl")) == [
                "authentication: anonymous (loopback)", "authorisation: rules in acl (apus format)",
            ])
    }
}
