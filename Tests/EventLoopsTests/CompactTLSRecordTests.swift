import EventLoops
import Testing
import fuzz

/// Cases that the comparison with OpenSSL in `CompactTLSTests` meets rarely, or cannot observe.
@Suite("Records of compact TLS 1.3 sessions")
struct CompactTLSRecordTests {
    private static let alert: UInt8 = 21
    private static let handshake: UInt8 = 22
    private static let data: UInt8 = 23

    private let client: ScriptedTLSClient

    init() throws {
        let server = try #require(RecordFuzzing.servers?.last)
        client = try #require(ScriptedTLSClient(server, suite: ScriptedTLSClient.suites[0]))
        client.send(client.record([1]))
        client.reply([2])
        try #require(client.engine.counters.compact == 1)
    }

    @Test("the server updates its keys only if the client requests it", arguments: [false, true])
    func keyUpdate(isRequested: Bool) {
        let before = client.receivedRecords
        client.send(client.keyUpdate(request: isRequested ? 1 : 0))
        client.reply([3])
        #expect(client.receivedRecords - before == (isRequested ? 2 : 1))
        #expect(client.atClient == [2, 3])
    }

    @Test("data within a fragmented key update ends the session")
    func interruptedKeyUpdate() {
        client.send(client.record([24, 0], type: Self.handshake))
        client.send(client.record([3], type: Self.data))
        #expect(client.end == .failed("unexpected record"))
        #expect(client.atServer == [1])
    }

    @Test("a record with more than 16 KiB of data ends the session")
    func overflow() {
        client.send(client.record([UInt8](repeating: 3, count: 16_385)))
        #expect(client.end == .failed("data length too long"))
    }

    @Test("a key update with an unknown request gets illegal_parameter")
    func invalidKeyUpdate() {
        client.send(client.keyUpdate(request: 2))
        #expect(client.alert == 47)
    }

    @Test("a fatal alert ends the session")
    func fatalAlert() {
        client.send(client.record([2, 40], type: Self.alert))
        #expect(client.end == .failed("alert handshake failure"))
    }
}
