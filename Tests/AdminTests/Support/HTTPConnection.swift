import Base
import TestKit

/// An HTTP response as received.
struct HTTPReply: Sendable {
    var status: Int
    /// Names in lower case.
    var headers: [String: String]
    var body: [UInt8]

    var text: String { String(decoding: body, as: UTF8.self) }
}

/// A blocking TCP connection for tests, which sends exactly the given bytes.
final class HTTPConnection {
    private let socket: BlockingSocket
    private var received: [UInt8] = []

    init(port: UInt16) { socket = BlockingSocket(port: port) }

    func send(_ bytes: [UInt8]) { socket.send(bytes) }

    func send(_ text: String) { send(Array(text.utf8)) }

    func endSending() { socket.endSending() }

    func failsToSend() -> Bool { socket.failsToSend() }

    /// Reads some bytes into the buffer. Returns false at the end of the stream or on timeout.
    private func fill() -> Bool {
        guard case .bytes(let bytes) = socket.receive() else { return false }
        received += bytes
        return true
    }

    /// Reads exactly `count` bytes. Returns nil if the stream ends first.
    func read(_ count: Int) -> [UInt8]? {
        while received.count < count { if !fill() { return nil } }
        defer { received.removeFirst(count) }
        return Array(received[..<count])
    }

    /// Returns whether the peer has closed the connection. Any data before the close is discarded.
    func isEnded() -> Bool {
        while true {
            switch socket.receive() {
            case .bytes: break
            case .end: return true
            case .nothing: return false
            }
        }
    }

    /// Returns the next response, skipping informational ones. Returns nil if the connection closes
    /// first.
    func reply(hasBody: Bool = true) -> HTTPReply? {
        while true {
            guard let head = readHead() else { return nil }
            let lines = head.split(separator: "\r\n", omittingEmptySubsequences: true)
            guard let first = lines.first,
                let status = first.split(separator: " ").dropFirst().first
                    .flatMap({ Int($0) })
            else { return nil }
            if status < 200 { continue }
            var headers: [String: String] = [:]
            for line in lines.dropFirst() {
                guard let colon = line.firstIndex(of: ":") else { continue }
                headers[line[..<colon].lowercased()] = String(
                    line[line.index(after: colon)...].drop { $0 == " " })
            }
            let count = hasBody ? headers["content-length"].flatMap { Int($0) } ?? 0 : 0
            return HTTPReply(status: status, headers: headers, body: read(count) ?? [])
        }
    }

    private func readHead() -> String? {
        let end = Array("\r\n\r\n".utf8)
        while true {
            if let at = received.indices.first(where: { received[$0...].starts(with: end) }) {
                let head = String(decoding: received[..<at], as: UTF8.self)
                received.removeFirst(at + end.count)
                return head
            }
            if !fill() { return nil }
        }
    }
}
