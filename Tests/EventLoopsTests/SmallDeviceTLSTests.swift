import Base
import EventLoops
import TestKit
import Testing

@Suite("TLS for small devices")
struct SmallDeviceTLSTests {
    private static let versions = [TLSVersion.v1_2, .v1_3]
    private static let mebibyte = 1 << 20

    let authority: TLSAuthority
    let serverFiles: TLSCertificateFiles

    init() throws {
        authority = try TLSAuthority()
        serverFiles = try authority.issue("localhost", alternatives: "DNS:localhost")
    }

    private func server(_ change: (inout TLSServerOptions) -> Void) throws -> TLSContext {
        var options = TLSServerOptions(certificates: [serverFiles])
        change(&options)
        return try TLSContext.server(options, ticketKeys: TLSTicketKeys())
    }

    private func client(_ version: TLSVersion, _ files: TLSCertificateFiles? = nil) throws
        -> TLSContext
    {
        var options = TLSClientOptions(authorities: authority.certificate)
        options.maximumVersion = version
        options.certificate = files
        return try TLSContext.client(options)
    }

    /// Sends `count` bytes to the client, and returns the plaintext size of each record.
    private func recordSizes(of count: Int, _ pair: TLSPair) -> [Int] {
        pair.server.send([UInt8](repeating: 7, count: count))
        var rest = pair.server.takeOutgoing()[...]
        var sizes: [Int] = []
        while !rest.isEmpty {
            let length = 5 + Int(rest[rest.startIndex + 3]) << 8 + Int(rest[rest.startIndex + 4])
            let before = pair.client.plain.count
            pair.client.receive(Array(rest.prefix(length)))
            sizes.append(pair.client.plain.count - before)
            rest = rest.dropFirst(length)
        }
        return sizes
    }

    @Test(
        "records are small until the connection is fast", arguments: versions, [false, true])
    func records(version: TLSVersion, isCompact: Bool) throws {
        let context = try server {
            $0.recordSize = .adaptive
            $0.isCompact = isCompact
        }
        let pair = try TLSPair(context, client(version))
        pair.exchange()
        pair.client.send([1])
        pair.exchange()
        for _ in 0..<2 { #expect(recordSizes(of: 4_000, pair) == [1_400, 1_400, 1_200]) }
        #expect(pair.server.engine.counters.compact == (isCompact ? 1 : 0))
        #expect(recordSizes(of: 20_000, pair).max() == 1_400)
        pair.server.engine.recordSealed(pair.server.slot, 17 * Self.mebibyte, now: .zero)
        #expect(recordSizes(of: 20_000, pair) == [16_384, 3_616])
    }

    @Test("a long download and a burst keep records small, and a high rate does not")
    func traffic() {
        var size = RecordSize.adaptive
        var now = Instant.zero
        func send(mebibytes: Int, seconds: Int) {
            for _ in 0..<seconds {
                size.record(mebibytes * Self.mebibyte, now: now)
                now = now + .seconds(1)
            }
        }
        send(mebibytes: 1, seconds: 1_000)
        send(mebibytes: 15, seconds: 1)
        send(mebibytes: 0, seconds: 1_000)
        #expect(size.bytes == 1_400)
        send(mebibytes: 4, seconds: 6)
        #expect(size.bytes == 16_384)
        send(mebibytes: 0, seconds: 1_000)
        #expect(size.bytes == 16_384)
    }

    @Test("a fixed size ignores the traffic")
    func fixed() {
        var size = RecordSize(fixed: 512)
        size.record(100 * Self.mebibyte, now: .zero)
        #expect(size.bytes == 512)
    }

    @Test("a client whose ticket would be too large connects without one", arguments: versions)
    func tickets(version: TLSVersion) throws {
        let context = try server {
            $0.clientCertificates = .required
            $0.clientAuthorities = authority.certificate
        }
        var resumed: [Bool] = []
        for count in [35, 60] {
            let names = (0..<count).map { "DNS:name\($0).example" }.joined(separator: ",")
            let device = try client(version, authority.issue("device", alternatives: names))
            let first = try TLSPair(context, device)
            first.exchange()
            #expect(recordSizes(of: 1, first) == [1])
            let ticket = first.client.engine.ticket(first.client.slot)
            let second = try TLSPair(context, device, resuming: ticket)
            second.exchange()
            #expect(second.isEstablished)
            resumed.append(second.server.engine.counters.resumed == 1)
        }
        #expect(resumed == [true, false])
    }

    @Test("the session cache drops its oldest sessions when it is full, and when they age")
    func sessionCache() {
        var cache = TLSSessionCache(generationBytesMax: 2_500)
        for key in 0..<5 as Range<UInt8> {
            cache.store([UInt8](repeating: key, count: 1_000), as: [key])
        }
        func kept() -> [UInt8] { (0..<5 as Range<UInt8>).compactMap { cache.find([$0])?.first } }
        #expect(kept() == [2, 3, 4])
        cache.age()
        #expect(kept() == [4])
        cache.age()
        #expect(kept().isEmpty)
    }
}
