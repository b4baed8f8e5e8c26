import Base
import CLinux
import EventLoops
import TestKit
import Testing

@Suite("The decision in a session ticket")
struct TicketDecisionTests {
    private static let versions = [TLSVersion.v1_2, .v1_3]

    private let root: TLSAuthority
    private let serverFiles: TLSCertificateFiles
    private let keys = TLSTicketKeys()

    init() throws {
        root = try TLSAuthority()
        serverFiles = try root.issue("localhost", alternatives: "DNS:localhost")
    }

    private func server(
        trusting authorities: String? = nil, lists: [String] = [],
        presenting files: TLSCertificateFiles? = nil, suites: String? = nil
    ) throws -> TLSContext {
        var options = TLSServerOptions(certificates: [files ?? serverFiles])
        options.clientCertificates = .required
        options.clientAuthorities = authorities ?? root.certificate
        options.revocationLists = lists
        options.cipherSuites = suites
        return try TLSContext.server(options, ticketKeys: keys)
    }

    private func connect(
        _ server: TLSContext, as files: TLSCertificateFiles, _ version: TLSVersion = .v1_3,
        after earlier: TLSPair? = nil
    ) throws -> TLSPair {
        var options = TLSClientOptions(authorities: root.certificate)
        options.certificate = files
        options.maximumVersion = version
        let ticket = earlier.flatMap { $0.client.engine.ticket($0.client.slot) }
        let pair = try TLSPair(server, TLSContext.client(options), resuming: ticket)
        pair.exchange()
        return pair
    }

    private func isResumed(_ pair: TLSPair) -> Bool { pair.server.engine.counters.resumed == 1 }

    /// Signs a new key for `name` with the key in `issuer`.key. `more` are options of `openssl ca`.
    private func sign(
        _ name: String, as file: String? = nil, by issuer: String = "ca", _ more: [String] = []
    ) throws -> TLSCertificateFiles {
        let file = file ?? name
        try root.run([
            "req", "-new", "-config", "openssl.cnf", "-newkey", "ec", "-pkeyopt",
            "ec_paramgen_curve:P-256", "-nodes", "-keyout", "\(file).key", "-out", "\(file).csr",
            "-subj", "/CN=\(name)",
        ])
        try root.run(
            [
                "ca", "-batch", "-notext", "-config", "openssl.cnf", "-rand_serial", "-days", "10",
                "-cert", "\(issuer).pem", "-keyfile", "\(issuer).key", "-in", "\(file).csr",
                "-out", "\(file).pem",
            ] + more)
        return TLSCertificateFiles(
            chain: root.directory.file("\(file).pem"), key: root.directory.file("\(file).key"))
    }

    /// Joins the certificates of these names in one file, and returns its path.
    private func bundle(_ names: String...) throws -> String {
        let parts = try names.map {
            try FileBytes.read(root.directory.file("\($0).pem"), limit: 1 << 16)
        }
        let name = names.joined(separator: "+") + ".pem"
        try root.directory.write(String(decoding: parts.joined(), as: UTF8.self), to: name)
        return root.directory.file(name)
    }

    @Test("a resumed session has the certificate and CAs of its handshake", arguments: versions)
    func authorities(version: TLSVersion) throws {
        _ = try sign("upper", ["-extensions", "v3_ca"])
        _ = try sign("lower", by: "upper", ["-extensions", "v3_ca"])
        var device = try sign("device", by: "lower")
        device.chain = try bundle("device", "lower", "upper")
        for listed in [try bundle("upper", "ca"), try bundle("ca", "lower")] {
            let context = try server(trusting: listed)
            let full = try connect(context, as: device, version)
            let authorities = full.server.engine.peerAuthorities(full.server.slot)
            #expect(!authorities.isEmpty)
            let second = try connect(context, as: device, version, after: full)
            for pair in [second, try connect(context, as: device, version, after: second)] {
                #expect(isResumed(pair))
                #expect(pair.server.engine.peerAuthorities(pair.server.slot) == authorities)
                let certificate = pair.server.engine.peerCertificate(pair.server.slot)
                #expect(certificate == full.server.engine.peerCertificate(full.server.slot))
            }
        }
    }

    @Test("a reload verifies a resumed session, and ends its ticket", arguments: versions)
    func reload(version: TLSVersion) throws {
        let device = try root.issue("device")
        let context = try server()
        let resumed = try connect(
            context, as: device, version, after: connect(context, as: device, version))
        #expect(isResumed(resumed))
        let (engine, slot) = (resumed.server.engine, resumed.server.slot)
        let lenient = try server(lists: [root.revocationList("empty", revoked: [])])
        #expect(engine.recheck(slot, against: lenient) == .accepted)
        let strict = try server(lists: [root.revocationList("full", revoked: [device])])
        let reason = "certificate refused after a reload: certificate revoked"
        #expect(engine.recheck(slot, against: strict) == .refused(reason))
        #expect(try !connect(strict, as: device, version, after: resumed).isEstablished)
    }

    @Test("a handshake that newer CRLs have admitted is not resumed under the older ones")
    func replacedLists() throws {
        let device = try root.issue("device")
        let lenient = try server(lists: [root.revocationList("empty", revoked: [])])
        let list = try root.revocationList("full", revoked: [device])
        let replaced = try server(lists: [list])
        TLSContextStore(replaced).replace(with: lenient)
        let late = try connect(replaced, as: device)
        try #require(late.isEstablished)
        #expect(try !connect(server(lists: [list]), as: device, after: late).isEstablished)
    }

    @Test("a ticket for the hash of another cipher is replaced")
    func otherHash() throws {
        let device = try root.issue("device")
        let first = try connect(server(suites: "TLS_AES_256_GCM_SHA384"), as: device)
        let context = try server(suites: "TLS_AES_128_GCM_SHA256")
        let second = try connect(context, as: device, after: first)
        #expect(second.isEstablished && !isResumed(second))
        #expect(try isResumed(connect(context, as: device, after: second)))
    }

    enum Change: CaseIterable {
        case certificateExpires, listExpires, namesakeBecomesValid
    }

    @Test("a date that can change the verification ends a ticket", arguments: Change.allCases)
    func dates(change: Change) throws {
        // A busy machine may not resume before the date, and then tries a later one.
        for seconds in [2, 6, 18] {
            let date = time(nil) + seconds
            let (context, device) = try prepare(change, at: date)
            let resumed = try connect(context, as: device, after: connect(context, as: device))
            guard time(nil) < date else { continue }
            #expect(isResumed(resumed))
            try #require(Patience.waits { time(nil) >= date })
            let late = try connect(context, as: device, after: resumed)
            #expect(!isResumed(late))
            #expect(late.isEstablished == (change == .namesakeBecomesValid))
            return
        }
        Issue.record("no handshake completed in time")
    }

    private func prepare(_ change: Change, at date: Int) throws -> (TLSContext, TLSCertificateFiles)
    {
        var (date, parts, buffer) = (date, tm(), [CChar](repeating: 0, count: 16))
        gmtime_r(&date, &parts)
        let count = strftime(&buffer, buffer.count, "%Y%m%d%H%M%SZ", &parts)
        let text = String(decoding: buffer[..<count].map { UInt8($0) }, as: UTF8.self)
        switch change {
        case .certificateExpires: return (try server(), try sign("device", ["-enddate", text]))
        case .listExpires:
            try root.run([
                "ca", "-config", "openssl.cnf", "-cert", "ca.pem", "-keyfile", "ca.key", "-gencrl",
                "-crl_nextupdate", text, "-out", "short.crl",
            ])
            return (try server(lists: [root.directory.file("short.crl")]), try sign("device"))
        case .namesakeBecomesValid:
            _ = try sign("issuing", ["-extensions", "v3_ca"])
            _ = try sign("issuing", as: "next", ["-extensions", "v3_ca", "-startdate", text])
            let context = try server(trusting: bundle("ca", "issuing", "next"))
            return (context, try sign("device", by: "issuing"))
        }
    }

    @Test("the clients' CAs complete the chain of the server", arguments: [false, true])
    func serverChain(hasNamesakes: Bool) throws {
        _ = try sign("issuing", ["-extensions", "v3_ca"])
        _ = try sign("other", ["-extensions", "v3_ca"])
        _ = try sign(hasNamesakes ? "other" : "third", as: "third", ["-extensions", "v3_ca"])
        let context = try server(
            trusting: bundle("ca", "issuing", "other", "third"),
            presenting: sign("localhost", as: "below", by: "issuing"))
        #expect(try connect(context, as: root.issue("device")).isEstablished)
    }
}
