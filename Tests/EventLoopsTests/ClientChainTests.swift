import Base
import EventLoops
import Foundation
import TestKit
import Testing

extension TLSAuthority {
    /// Creates an intermediate CA signed by this CA.
    func subordinate(_ name: String) throws -> TLSAuthority {
        let child = try TLSAuthority(name)
        try child.run([
            "req", "-new", "-config", "openssl.cnf", "-key", "ca.key", "-subj", "/CN=\(name)",
            "-out", "ca.csr",
        ])
        try child.run([
            "x509", "-req", "-in", "ca.csr", "-CA", certificate, "-CAkey", key, "-CAcreateserial",
            "-extfile", "openssl.cnf", "-extensions", "v3_ca", "-days", "20", "-out", "ca.pem",
        ])
        return child
    }

    var files: TLSCertificateFiles { TLSCertificateFiles(chain: certificate, key: key) }

    /// Concatenates the given files into a new file and returns its path.
    func bundle(_ paths: String...) throws -> String {
        let text = try paths.map { try String(contentsOfFile: $0, encoding: .utf8) }.joined()
        return try directory.write(text, to: UUID().uuidString + ".pem")
    }
}

/// Root CA > issuing CA > device. The device sends the issuing CA's certificate with its own.
@Suite("Client certificates with an intermediate CA")
struct ClientChainTests {
    private let root: TLSAuthority
    private let issuer: TLSAuthority
    private let serverFiles: TLSCertificateFiles
    private let device: TLSCertificateFiles
    private let ticketKeys = TLSTicketKeys()

    private static let revoked = TLSEvent.failed("certificate refused: certificate revoked")

    init() throws {
        root = try TLSAuthority("Root")
        issuer = try root.subordinate("Issuer")
        serverFiles = try root.issue("localhost", alternatives: "DNS:localhost")
        var device = try issuer.issue("device")
        device.chain = try issuer.bundle(device.chain, issuer.certificate)
        self.device = device
    }

    private func server(trusting authorities: String? = nil, _ lists: [String] = []) throws
        -> TLSContext
    {
        var options = TLSServerOptions(certificates: [serverFiles])
        options.clientCertificates = .required
        options.clientAuthorities = authorities ?? root.certificate
        options.revocationLists = lists
        return try TLSContext.server(options, ticketKeys: ticketKeys)
    }

    private func client(
        _ files: TLSCertificateFiles? = nil, _ version: TLSVersion = .v1_3
    ) throws -> TLSContext {
        var options = TLSClientOptions(authorities: root.certificate)
        options.certificate = files ?? device
        options.maximumVersion = version
        return try TLSContext.client(options)
    }

    private func connect(
        _ server: TLSContext, _ client: TLSContext, resuming earlier: TLSPair? = nil
    ) throws -> TLSPair {
        let ticket = earlier.flatMap { $0.client.engine.ticket($0.client.slot) }
        let pair = try TLSPair(server, client, resuming: ticket)
        pair.exchange()
        return pair
    }

    private func verdict(_ server: TLSContext, _ files: TLSCertificateFiles? = nil) throws
        -> TLSEvent?
    {
        try connect(server, client(files)).server.events.first
    }

    @Test("[refusal W04] a revoked intermediate CA is refused, wherever its certificate comes from")
    func revokedIntermediate() throws {
        let own = try issuer.revocationList("own", revoked: [])
        let clean = try root.revocationList("clean", revoked: [])
        let revoking = try root.revocationList("revoking", revoked: [issuer.files])
        let both = try root.bundle(root.certificate, issuer.certificate)
        for authorities in [root.certificate, both, issuer.certificate] {
            #expect(try verdict(server(trusting: authorities, [own, clean])) == .established)
            #expect(try verdict(server(trusting: authorities, [own, revoking])) == Self.revoked)
        }
    }

    @Test("revoking a CA also rejects the CAs below it, even if they are in the trust file")
    func revokedAbove() throws {
        let lower = try issuer.subordinate("Lower")
        let all = try root.bundle(lower.certificate, issuer.certificate, root.certificate)
        let sensor = try lower.issue("sensor")
        let own = try lower.revocationList("own", revoked: [])
        #expect(try verdict(server(trusting: all, [own]), sensor) == .established)
        let revoking = try root.revocationList("revoking", revoked: [issuer.files])
        #expect(try verdict(server(trusting: all, [own, revoking]), sensor) == Self.revoked)
    }

    @Test("the issuing CA's CRL is both required and sufficient")
    func issuerListAlone() throws {
        #expect(try verdict(server([issuer.revocationList("a", revoked: [])])) == .established)
        #expect(
            try verdict(server([issuer.revocationList("b", revoked: [device])])) == Self.revoked)
        #expect(
            try verdict(server([root.revocationList("c", revoked: [])]))
                == .failed("certificate refused: unable to get certificate CRL"))
    }

    @Test("an issuing CA alone admits its own clients and not those of its siblings")
    func issuerAsAnchor() throws {
        let context = try server(trusting: issuer.certificate)
        #expect(try verdict(context) == .established)
        let sibling = try root.subordinate("Sibling")
        var stranger = try sibling.issue("stranger")
        stranger.chain = try sibling.bundle(stranger.chain, sibling.certificate, root.certificate)
        #expect(try verdict(context, stranger) != .established)
    }

    @Test("a resumed session is rechecked with its whole chain", arguments: TLSVersion.allCases)
    func resumedChain(version: TLSVersion) throws {
        let (context, client) = (try server(), try client(nil, version))
        var pair = try connect(context, client)
        for _ in 0..<3 {
            pair = try connect(context, client, resuming: pair)
            #expect(pair.server.engine.counters.resumed == 1)
        }
        let own = try issuer.revocationList("own", revoked: [])
        let (engine, slot) = (pair.server.engine, pair.server.slot)
        #expect(engine.recheck(slot, against: try server()) == .notNeeded)
        #expect(engine.recheck(slot, against: try server([own])) == .accepted)
        let after = try server([own, root.revocationList("root", revoked: [issuer.files])])
        #expect(
            engine.recheck(slot, against: after)
                == .refused("certificate refused after a reload: certificate revoked"))
        #expect(try connect(after, client, resuming: pair).server.events == [Self.revoked])
    }

    @Test("[refusal W04] an expired certificate cannot resume a session")
    func expiredResumption() throws {
        let context = try server()
        var pairs: [(client: TLSContext, pair: TLSPair)] = []
        // On a slow machine the certificate may expire before the first handshakes.
        for seconds in [2.0, 10, 60] where pairs.isEmpty || !pairs.allSatisfy(\.pair.isEstablished)
        {
            let files = try shortLivedCertificate(seconds)
            pairs = try TLSVersion.allCases.map {
                let client = try client(files, $0)
                return (client, try connect(context, client))
            }
        }
        for (client, pair) in pairs {
            try #require(pair.isEstablished)
            #expect(try Patience.waits { try !connect(context, client).isEstablished })
            #expect(
                try connect(context, client, resuming: pair).server.events
                    == [.failed("certificate refused: certificate has expired")])
        }
    }

    private func shortLivedCertificate(_ seconds: Double) throws -> TLSCertificateFiles {
        let name = "brief\(Int(seconds))"
        let files = try root.issue(name)
        try root.directory.write(
            """
            [ca]
            default_ca = here
            [here]
            database = index.txt
            new_certs_dir = .
            serial = serial
            default_md = sha256
            policy = any
            [any]
            commonName = supplied
            """, to: "sign.cnf")
        let end = (Date() + seconds).formatted(.iso8601).filter { $0.isNumber || $0 == "Z" }
        try root.run([
            "ca", "-batch", "-notext", "-config", "sign.cnf", "-cert", "ca.pem", "-keyfile",
            "ca.key", "-rand_serial", "-enddate", end, "-in", name + ".csr", "-out", files.chain,
        ])
        return files
    }

    @Test("a reload disconnects revoked clients, also those in a handshake, and no others")
    func reloadDisconnects() throws {
        var listener = ListenerOptions.loopback
        let store = TLSContextStore(try server())
        listener.tls = store
        let rig = try LoopRig(.epoll, listeners: [listener])
        let (good, bad) = (try client(root.issue("good")), try client())
        // Use enough clients that the recheck needs more than one batch.
        let clients = try (0..<40).map { try TLSSocket(rig.port, $0 % 2 == 0 ? good : bad) }
        #expect(
            rig.run {
                for client in clients { client.pump() }
                return rig.handler.open.count == 40
            })
        let late = try TLSSocket(rig.port, bad)
        #expect(rig.run { rig.handler.arrivals.count == 41 })
        let lists = [
            try issuer.revocationList("own", revoked: [device]),
            try root.revocationList("root", revoked: []),
        ]
        store.replace(with: try server(lists))
        rig.loop.handle.requestCertificateRecheck()
        #expect(
            rig.run {
                late.pump()
                return rig.handler.ended.count == 20 && rig.handler.turnedAwayReasons.count == 1
            })
        let names = rig.handler.open.compactMap { rig.loop.peerCertificate(of: $0)?.commonName }
        #expect(names == Array(repeating: "good", count: 20))
        // Keep the clients alive: an optimised build would close them after their last use.
        withExtendedLifetime((clients, late)) {}
    }

    @Test("an expired CRL causes a warning and disconnects no client")
    func expiredList() throws {
        try issuer.run([
            "ca", "-config", "openssl.cnf", "-cert", "ca.pem", "-keyfile", "ca.key", "-gencrl",
            "-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200102000000Z", "-out",
            "old.crl",
        ])
        let stale = try server([issuer.directory.file("old.crl")])
        #expect(stale.warnings.contains { $0.contains("old.crl: the CRL has expired") })
        #expect(stale.expiries.map(\.subject) == ["certificate", "CRL"])
        let pair = try connect(server(), client())
        #expect(pair.server.engine.recheck(pair.server.slot, against: stale) == .accepted)
    }

    @Test(
        "a damaged block in a bundle is an error",
        arguments: [
            ("MII", "M!!"), ("-----BEGIN", "----BEGIN"), ("-----END CERTIFICATE-----\n", ""),
        ])
    func damagedBundle(old: String, new: String) throws {
        let text = try String(contentsOfFile: issuer.certificate, encoding: .utf8)
        let damaged = try root.directory.write(text.replacing(old, with: new), to: "damaged.pem")
        let path = try root.bundle(root.certificate, damaged, issuer.certificate)
        let error = #expect(throws: TLSError.self) { try server(trusting: path) }
        #expect(error?.problem.contains("damaged") == true)
    }
}
