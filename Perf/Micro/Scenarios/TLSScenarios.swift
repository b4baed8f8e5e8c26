import Base
import EventLoops

/// Benchmarks of TLS handshakes in memory. They count the client too.
///
/// The keys are Ed25519, whose allocations do not depend on random numbers. OpenSSL chooses its
/// code by the processor, so instructions have no ceiling.
enum TLSScenarios {
    static let all: [Scenario] = [
        scenario("tls-full", "a TLS 1.3 handshake", isMutual: false, resumes: false),
        scenario(
            "tls-mutual", "the same with a client certificate", isMutual: true, resumes: false),
        scenario("tls-resumed", "the resumption of that session", isMutual: true, resumes: true),
    ]

    private static func scenario(_ name: String, _ what: String, isMutual: Bool, resumes: Bool)
        -> Scenario
    {
        Scenario(name: name, what: what, count: 20, isHeavy: true) {
            let (server, client) = contexts(isMutual: isMutual)
            let engine = TLSEngine(TLSLimits())
            let ticket = resumes ? shakeHands(engine, server, client, resuming: nil) : nil
            return { count in
                let before = engine.counters.resumed
                for _ in 0..<count { _ = shakeHands(engine, server, client, resuming: ticket) }
                guard resumes == (engine.counters.resumed > before) else {
                    Output.fail("\(name) made another kind of handshake")
                }
                return UInt64(engine.counters.handshakes)
            }
        }
    }

    private static func contexts(isMutual: Bool) -> (server: TLSContext, client: TLSContext) {
        guard let folder = Program.temporaryFolder() else { Output.fail("no temporary folder") }
        defer { Program.remove(folder) }
        let authority = issue("authority", in: folder, by: nil)
        var server = TLSServerOptions(certificates: [issue("server", in: folder, by: authority)])
        var client = TLSClientOptions(authorities: authority.chain)
        (server.groups, client.groups) = ("X25519", "X25519")
        server.isCompact = true
        if isMutual {
            server.clientCertificates = .required
            server.clientAuthorities = authority.chain
            client.certificate = issue("device", in: folder, by: authority)
        }
        do {
            return (try .server(server, ticketKeys: TLSTicketKeys()), try .client(client))
        } catch {
            Output.fail(error.description)
        }
    }

    private static func issue(_ name: String, in folder: String, by issuer: TLSCertificateFiles?)
        -> TLSCertificateFiles
    {
        let files = TLSCertificateFiles(
            chain: "\(folder)/\(name).pem", key: "\(folder)/\(name).key")
        let command = ["/usr/bin/env", "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes"]
        let names = ["-subj", "/CN=\(name)", "-out", files.chain, "-keyout", files.key]
        let signer = issuer.map { ["-CA", $0.chain, "-CAkey", $0.key] } ?? []
        guard Program.run(command + names + signer, in: folder) == 0 else {
            Output.fail("cannot create a certificate; install openssl")
        }
        return files
    }

    /// Connects a client to the server, and returns its new ticket.
    private static func shakeHands(
        _ engine: TLSEngine, _ server: TLSContext, _ client: TLSContext, resuming ticket: TLSTicket?
    ) -> TLSTicket? {
        guard let accepted = engine.open(server),
            let outgoing = engine.open(client, resuming: ticket)
        else { Output.fail("cannot open a TLS session") }
        defer { for slot in [accepted, outgoing] { engine.close(slot) } }
        _ = engine.connect(outgoing)
        var (receiver, sender) = (accepted, outgoing)
        while !engine.output.isEmpty {
            var flight = [UInt8](engine.output)
            engine.clearOutput()
            flight.withUnsafeMutableBytes { bytes in
                if case .failed(let reason) = engine.receive(receiver, bytes) {
                    Output.fail(reason)
                }
                _ = engine.settle(receiver, bytes, consumed: 0)
            }
            swap(&receiver, &sender)
        }
        return engine.ticket(outgoing)
    }
}
