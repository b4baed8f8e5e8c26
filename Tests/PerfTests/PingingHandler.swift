import Base
import EventLoops
import WebSocket

/// A WebSocket server that pings each client immediately, and sends CONNACK only to clients that
/// respond.
final class PingingHandler: LoopHandler {
    private unowned let loop: EventLoop
    private static let payload = Array("still there?".utf8)

    init(_ loop: EventLoop) { self.loop = loop }

    func started(_ loop: EventLoop) {}
    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {}
    func outputDrained(_ connection: ConnectionID) {}
    func fired(_ token: UInt64) {}
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
    func turnEnding() {}
    func draining() {}
    func closed(_ connection: ConnectionID, reason: CloseReason) {}

    func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let all = Array(bytes)
        // No WebSocket frame starts like an HTTP request.
        if all.first == UInt8(ascii: "G") { return upgrade(connection, all) }
        var rest = all[...]
        while let header = rest.withUnsafeBytes({ FrameHeader($0) }),
            rest.count >= header.count + Int(header.payloadCount)
        {
            let frame = Array(rest.prefix(header.count + Int(header.payloadCount)))
            rest = rest.dropFirst(frame.count)
            var response = ByteWriter()
            ClientFrameEncoder.append(.pong, Self.payload, mask: header.mask, to: &response)
            // CONNACK.
            if frame == response.array { send(connection, .binary, [0x20, 2, 0, 0]) }
        }
        return all.count - rest.count
    }

    private func upgrade(_ connection: ConnectionID, _ bytes: [UInt8]) -> Int {
        var decoder = UpgradeDecoder()
        let result = bytes.withRawSpan { decoder.decode($0, UpgradeOptions()) }
        guard case .complete(let request) = result else { return 0 }
        var output = ByteWriter()
        UpgradeEncoder.appendAccept(request, to: &output)
        loop.append(connection, output.bytes)
        send(connection, .ping, Self.payload)
        return request.consumed
    }

    private func send(_ connection: ConnectionID, _ opcode: Opcode, _ payload: [UInt8]) {
        var output = ByteWriter()
        payload.withUnsafeBytes { FrameEncoder.append(opcode, $0, to: &output) }
        loop.append(connection, output.bytes)
    }
}
