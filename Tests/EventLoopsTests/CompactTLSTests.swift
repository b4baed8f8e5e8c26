import COpenSSL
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

    @Test("a long series of key updates without data gets one response")
    func keyUpdates() throws {
        let client = try connect()
        #expect(greet(client))
        let before = client.receivedRecords
        for _ in 0..<1_000 { client.send(client.keyUpdate(request: 1)) }
        #expect(greet(client) && client.end == nil && client.receivedRecords == before + 2)
    }

    @Test("FIPS mode forbids a takeover")
    func fips() {
        let library = OSSL_LIB_CTX_new()
        defer { OSSL_LIB_CTX_free(library) }
        #expect(TakeoverProof.isAllowed(in: library))
        EVP_default_properties_enable_fips(library, 1)
        #expect(!TakeoverProof.isAllowed(in: library))
    }

    @Test(
        "a wrong tag, a replay and an overlong record get the same alerts as from OpenSSL",
        arguments: ScriptedTLSClient.suites, 0..<3)
    func alerts(suite: String, fault: Int) throws {
        for server in try #require(RecordFuzzing.servers) {
            let client = try #require(ScriptedTLSClient(server, suite: suite))
            _ = greet(client)
            var record = client.record([3])
            switch fault {
            case 0: record[record.count - 1] ^= 1
            case 1: client.send(record)
            default: record = [23, 3, 3, 0x48, 0] + repeatElement(0, count: 0x4800)
            }
            client.send(record)
            let expected = fault == 2 ? TLS1_AD_RECORD_OVERFLOW : SSL3_AD_BAD_RECORD_MAC
            #expect(client.alert == expected && client.atServer == (fault == 1 ? [1, 3] : [1]))
        }
    }

    @Test("a record that is half read at the takeover arrives", arguments: ScriptedTLSClient.suites)
    func halfReadRecord(suite: String) throws {
        for cut in [1, 4, 5, 6, 20] {
            let client = try connect(suite)
            let (first, second) = (client.record([1]), client.record([3, 4]))
            client.send(first + second[..<cut])
            client.reply([2])
            client.send(second[cut...])
            #expect(client.engine.counters.compact == 1 && client.atServer == [1, 3, 4])
        }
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
