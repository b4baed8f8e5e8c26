import EventLoops
import Testing
import fuzz

@Suite("Compact TLS sessions")
struct CompactTLSTests {
    private func connect(_ suite: String = ScriptedTLSClient.suites[0]) throws -> ScriptedTLSClient
    {
        let server = try #require(RecordFuzzing.servers?.last)
        return try #require(ScriptedTLSClient(server, suite: suite))
    }

    /// Passes data both ways, and returns whether the session is compact.
    private func greet(_ client: ScriptedTLSClient) -> Bool {
        client.send(client.record([1]))
        client.reply([2])
        #expect(client.atServer.last == 1 && client.atClient.last == 2)
        return client.engine.counters.compact == 1
    }

    private func greet(_ pair: TLSPair) {
        for (side, byte) in [(pair.client, 1), (pair.server, 2)] as [(TLSSide, UInt8)] {
            pair.exchange()
            side.send([byte])
        }
        pair.exchange()
    }

    @Test("a compact session treats random records as OpenSSL does")
    func differential() {
        #expect(RecordFuzzing.target.feed(seed: 1, first: 0, count: 400)?.failure == nil)
    }

    @Test("a session whose keys are not proven stays with OpenSSL")
    func unproven() throws {
        let (updated, silent) = (try connect(), try connect())
        updated.send(updated.keyUpdate(request: 1))
        silent.reply([9])
        #expect(!greet(updated) && !greet(silent))
    }

    @Test("records without data are limited", arguments: ScriptedTLSClient.suites)
    func emptyRecords(suite: String) throws {
        let client = try connect(suite)
        for _ in 0..<2 {
            #expect(greet(client))
            for _ in 0..<32 { client.send(client.record([])) }
        }
        #expect(client.end == nil)
        client.send(client.record([]))
        #expect(client.end == .failed("too many records without data"))
    }

    @Test("key updates are limited, also with data between them")
    func keyUpdates() throws {
        let client = try connect()
        #expect(greet(client))
        for _ in 0...65_535 { client.send(client.keyUpdate(request: 1) + client.record([1])) }
        #expect(client.end == .failed("too many key updates") && client.atServer.count == 65_536)
    }

    @Test(
        "AES-GCM in TLS 1.2 continues OpenSSL's nonces, and CBC stays with OpenSSL",
        arguments: [true, false])
    func version12(isGCM: Bool) throws {
        let authority = try TLSAuthority()
        var options = TLSServerOptions(certificates: [try authority.issue("localhost")])
        (options.isCompact, options.ciphers) = (
            true, "ECDHE-ECDSA-AES128-\(isGCM ? "GCM-" : "")SHA256"
        )
        var client = TLSClientOptions(authorities: authority.certificate)
        client.maximumVersion = .v1_2
        let pair = try TLSPair(.server(options, ticketKeys: TLSTicketKeys()), .client(client))
        pair.exchange()
        pair.client.send([1])
        pair.exchange()
        let nonces = (0..<3).map { number in
            pair.server.send([UInt8(number)])
            defer { pair.exchange() }
            return pair.server.outgoing[5..<13].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        }
        #expect(
            pair.client.plain == [0, 1, 2] && pair.server.engine.counters.compact == (isGCM ? 1 : 0)
        )
        #expect(!isGCM || nonces.map { $0 &- nonces[0] } == [0, 1, 2])
    }

    @Test(
        "a reload revokes the certificate of a compact session, resumed or not",
        arguments: TLSVersion.allCases)
    func revocation(version: TLSVersion) throws {
        let authority = try TLSAuthority()
        let device = try authority.issue("device")
        var options = TLSServerOptions(certificates: [try authority.issue("localhost")])
        (options.isCompact, options.clientCertificates) = (true, .required)
        options.clientAuthorities = authority.certificate
        let servers = try [[], [], [device]].enumerated().map { number, revoked in
            options.revocationLists = [try authority.revocationList("\(number)", revoked: revoked)]
            return try TLSContext.server(options, ticketKeys: TLSTicketKeys())
        }
        var client = TLSClientOptions(authorities: authority.certificate)
        (client.certificate, client.maximumVersion) = (device, version)
        var ticket: TLSTicket?
        for resumed in 0...1 {
            let pair = try TLSPair(servers[0], .client(client), resuming: ticket)
            greet(pair)
            ticket = pair.client.engine.ticket(pair.client.slot)
            let (engine, slot) = (pair.server.engine, pair.server.slot)
            #expect(engine.counters.compact == 1 && engine.counters.resumed == resumed)
            #expect(engine.peerCertificate(slot)?.commonName == "device")
            let refused = TLSEngine.Recheck.refused(
                "certificate refused after a reload: certificate revoked")
            #expect(
                servers.map { engine.recheck(slot, against: $0) } == [
                    .notNeeded, .accepted, refused,
                ])
            pair.server.shutDown()
            pair.exchange()
            #expect(pair.client.events.last == .closed)
        }
    }
}
