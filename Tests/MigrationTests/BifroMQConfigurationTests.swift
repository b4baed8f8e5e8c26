import Migration
import Testing

/// The expected results follow Docs/Compare/FROM-BIFROMQ.md.
@Suite struct BifroMQConfigurationTests {
    private static let conversions = Table.rows(
        """
        tcpListener: {port: 1999} => listeners.tcp.address: "0.0.0.0:1999"
        tcpListener: {host: "::1"} => listeners.tcp.address: "[::1]:1883"
        tcpListener: {enable: false} => listeners.tcp: off
        wsListener: {wsPath: /ws} => listeners.ws.path: "/ws"
        connTimeoutSec: 7 => listeners.tcp.connectTimeout: 7s
        maxConnPerSec: 8, maxDisconnPerSec: 9 => limits.connectRate: 8; shutdown.disconnectRate: 9
        maxMsgByteSize: 4096 => tenantDefaults.MaxUserPayloadBytes: 4096
        enable: true => authentication.order: [store]; listeners.http: "127.0.0.1:8091"
        tlsListener: {enable: true, sslConfig: {certFile: c, keyFile: /k, trustCertsFile: t, \
        clientAuth: REQUIRE}} => listeners.tls.certificates: ["/conf/c"]; \
        listeners.tls.keys: ["/k"]; listeners.tls.clientCertificate: required
        """)

    private func convert(_ server: String) throws -> BifroMQConfiguration {
        let text = "mqttServiceConfig:\n  server: {\(server)}\n"
        return try BifroMQConfiguration(
            Array(text.utf8), path: "standalone.yml", directory: "/conf")
    }

    @Test("an option becomes its documented equivalent", arguments: conversions)
    func conversion(row: [String]) throws { try Table.expect(row[1], in: convert(row[0]).text) }

    @Test("an unknown option and a listener that cannot check certificates are reported")
    func warnings() throws {
        let tls = "sslConfig: {certFile: c, keyFile: k, clientAuth: REQUIRE}"
        let result = try convert("bossELGThreads: 1, tlsListener: {enable: true, \(tls)}")
        #expect(!result.text.contains("tls"))
        for name in ["bossELGThreads", "tlsListener"] {
            #expect(result.warnings.contains { $0.contains("\(name) is not converted") })
        }
    }

    @Test("a file that only names a plugin is converted, with a warning of the PROXY protocol")
    func plugin() throws {
        let result = try BifroMQConfiguration(
            Array("authProviderFQN: a.B\n".utf8), path: "standalone.yml", directory: "/conf")
        for word in ["authProviderFQN", "proxyProtocol"] {
            #expect((result.warnings + [result.text]).contains { $0.contains(word) })
        }
    }

    @Test("an invalid value is an error")
    func errors() {
        Table.expectError("a whole number") { try convert("tcpListener: {port: x}") }
        Table.expectError("cannot be converted") { try convert("tcpListener: {port: 70000}") }
    }
}
