import ApusKit
import TestKit
import Testing

/// An MQTT 5 client for packets of less than 128 bytes.
final class TestClient {
    private let socket: LoopbackClient
    private var input: [UInt8] = []
    /// The reason code of CONNACK.
    private(set) var code: UInt8 = 0xFF

    init(_ node: ApusNode, id: String = "client", user: String = "alice") throws {
        let port = node.addresses["tcp"]?.split(separator: ":").last.flatMap { UInt16($0) }
        socket = LoopbackClient(port: try #require(port))
        let header = Self.text("MQTT") + [5, 0x82, 0, 0, 0]
        send(0x10, header + Self.text(id) + Self.text(user))
        code = try receive(0x20)[1]
    }

    func subscribe(_ filter: String) throws -> UInt8? {
        send(0x82, [0, 1, 0] + Self.text(filter) + [0])
        return try receive(0x90).last
    }

    /// Publishes with QoS 1 and returns the reason code.
    func publish(_ topic: String) throws -> UInt8 {
        send(0x32, Self.text(topic) + [0, 1, 0])
        return try (receive(0x40) + [0])[2]
    }

    /// Returns the body of the next packet, which must be of the given type.
    func receive(_ type: UInt8) throws -> [UInt8] {
        _ = Patience.waits {
            socket.read()
            input += socket.take()
            return frame != nil || socket.isEnded || socket.failure != nil
        }
        let body = try #require(frame)
        try #require(input[0] & 0xF0 == type)
        defer { input.removeFirst(body.upperBound) }
        return Array(input[body])
    }

    private var frame: Range<Int>? {
        guard input.count >= 2, input[1] < 128 || input.count >= 3 else { return nil }
        let (start, count) =
            input[1] < 128 ? (2, Int(input[1])) : (3, Int(input[1] & 127) + Int(input[2]) << 7)
        return input.count >= start + count ? start..<start + count : nil
    }

    private func send(_ first: UInt8, _ body: [UInt8]) {
        _ = Patience.waits {
            socket.send([first, UInt8(body.count)] + body) > 0 || socket.failure != nil
        }
    }

    private static func text(_ text: String) -> [UInt8] { [0, UInt8(text.utf8.count)] + text.utf8 }
}

extension ApusNode.Configuration {
    /// One loop on a free port, in memory unless `options` has a data directory.
    static func forTests(_ options: [String: String] = [:]) -> Self {
        let storage = options["dataDirectory"] == nil ? "memory" : "disk"
        let defaults = ["listeners.tcp": "127.0.0.1:0", "loops": "1", "storage": storage]
        var configuration = Self(options: defaults.merging(options) { $1 })
        configuration.log = { _, _ in }
        return configuration
    }
}

func withNode(
    _ configuration: ApusNode.Configuration, _ body: (ApusNode) async throws -> Void
) async throws {
    let node = try await ApusNode.start(configuration)
    do { try await body(node) } catch { Issue.record(error) }
    await node.stop()
}
