import Base
import EventLoops
import TestKit
import Testing

@Suite("Session tickets across nodes")
struct TicketSecretTests {
    private let authority: TLSAuthority
    private let options: TLSServerOptions
    private let clientContext: TLSContext

    init() throws {
        authority = try TLSAuthority()
        options = TLSServerOptions(certificates: [
            try authority.issue("localhost", alternatives: "DNS:localhost")
        ])
        clientContext = try TLSContext.client(TLSClientOptions(authorities: authority.certificate))
    }

    private func connect(
        _ secrets: TLSTicketSecrets, listener: String = "tls", resuming ticket: TLSTicket? = nil
    ) throws -> TLSPair {
        let context = try TLSContext.server(
            options, ticketKeys: TLSTicketKeys(secrets, listener: listener))
        let pair = try TLSPair(context, clientContext, resuming: ticket)
        pair.exchange()
        try #require(pair.isEstablished)
        return pair
    }

    private func ticket(_ secrets: TLSTicketSecrets) throws -> TLSTicket {
        let pair = try connect(secrets)
        return try #require(pair.client.engine.ticket(pair.client.slot))
    }

    private func resumes(
        _ ticket: TLSTicket, on secrets: TLSTicketSecrets, listener: String = "tls"
    ) throws -> Bool {
        try connect(secrets, listener: listener, resuming: ticket).server.engine.counters.resumed
            == 1
    }

    private func encoded(_ secrets: TLSTicketSecrets, includingOthers: Bool = true) -> [UInt8] {
        var writer = ByteWriter()
        secrets.encode(includingOthers: includingOthers, now: EventLoop.clock, into: &writer)
        return writer.array
    }

    private func teach(_ secrets: TLSTicketSecrets, _ bytes: [UInt8]) {
        bytes.withRawSpan { secrets.learn($0, now: EventLoop.clock) }
    }

    @Test("a ticket resumes on a node that has its secret, and only on the same listener")
    func sharing() throws {
        let (issuer, other, restarted) = (
            TLSTicketSecrets(), TLSTicketSecrets(), TLSTicketSecrets()
        )
        #expect(try !resumes(ticket(issuer), on: other))
        teach(other, encoded(issuer))
        #expect(try resumes(ticket(issuer), on: other))
        #expect(try !resumes(ticket(issuer), on: other, listener: "wss"))
        teach(restarted, encoded(other))
        #expect(try resumes(ticket(issuer), on: restarted))
    }

    @Test("an idle node rotates once per period and forgets expired secrets")
    func rotation() throws {
        let (issuer, other) = (TLSTicketSecrets(), TLSTicketSecrets())
        let (now, period) = (EventLoop.clock, TLSTicketSecrets.period)
        teach(other, encoded(issuer))
        #expect(other.renew(now: now))
        #expect(!other.renew(now: now + period / 2))
        #expect(other.renew(now: now + period * 2))
        #expect(try resumes(ticket(issuer), on: other))
        #expect(other.renew(now: now + period * 4))
        #expect(try !resumes(ticket(issuer), on: other))
    }

    @Test("truncated input adds no secret, and the number of secrets is limited")
    func limits() {
        let secrets = TLSTicketSecrets()
        let size = encoded(secrets).count
        teach(secrets, encoded(TLSTicketSecrets()) + [1])
        #expect(encoded(secrets).count == size)
        for _ in 0..<2 { teach(secrets, (0..<3000).flatMap { _ in encoded(TLSTicketSecrets()) }) }
        #expect(encoded(secrets).count == size * (1 + 4096))
        #expect(encoded(secrets, includingOthers: false).count == size)
    }
}
