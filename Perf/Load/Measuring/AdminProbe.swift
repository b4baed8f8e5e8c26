import Base
import Glibc
import PerfReport

/// Reads from an Apus broker's admin port how much memory its tables use, by owner. The kernel
/// cannot provide this breakdown. It also sends the requests of a fairness run. The calls block.
package struct AdminProbe: Sendable {
    /// The maximum size of the metrics page that is read.
    private static let pageBytesMax = 4 << 20
    /// A request fails if it makes no progress for this long.
    private static let timeoutMilliseconds: Int32 = 5_000

    package let address: IPAddress
    package let port: UInt16
    /// The API key, or empty to send none.
    package var key = ""

    package init(address: IPAddress, port: UInt16) {
        self.address = address
        self.port = port
    }

    /// Parses an address such as `127.0.0.1:8091`. Returns nil for any other format.
    package init?(_ text: String) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPAddress(String(parts[0])), address.isV4,
            let port = UInt16(parts[1])
        else { return nil }
        self.init(address: address, port: port)
    }

    /// Bytes by owner; empty if the broker does not report them.
    package func memory() -> [String: Int] { page().map(Self.parse) ?? [:] }

    /// Parses lines like `apus_memory_bytes{owner="sessions"} 4096`.
    package static func parse(_ page: String) -> [String: Int] {
        let start = #"apus_memory_bytes{owner=""#
        var owners: [String: Int] = [:]
        for line in page.split(separator: "\n") where line.hasPrefix(start) {
            let rest = line.dropFirst(start.count)
            guard let end = rest.firstIndex(of: "\""), let space = rest.lastIndex(of: " "),
                let bytes = Int(rest[rest.index(after: space)...].filter { $0 != "\r" })
            else { continue }
            owners[String(rest[..<end]), default: 0] += bytes
        }
        return owners
    }

    /// Returns the growth of each owner. If the growth of the process is known, adds a row for the
    /// part that no owner accounts for.
    package static func growth(
        from before: [String: Int], to after: [String: Int], ofProcess process: Int?
    ) -> [OwnerBytes] {
        var rows = after.map { OwnerBytes(owner: $0.key, bytes: $0.value - (before[$0.key] ?? 0)) }
        rows.sort { ($1.bytes, $0.owner) < ($0.bytes, $1.owner) }
        let named = rows.reduce(0) { $0 + $1.bytes }
        guard let process else { return rows }
        return rows + [OwnerBytes(owner: "not accounted", bytes: process - named)]
    }

    private func page() -> String? {
        request("GET", "/metrics", "").flatMap { $0.hasPrefix("HTTP/1.1 200") ? $0 : nil }
    }

    /// The body of the response to a GET request; nil if no response arrives.
    func body(_ path: String) -> String? {
        guard let response = request("GET", path, ""), let gap = response.firstRange(of: "\r\n\r\n")
        else { return nil }
        return String(response[gap.upperBound...])
    }

    /// Sends a request with a JSON body and returns the status; nil if no response arrives.
    func status(_ method: String, _ path: String, body: String = "") -> Int? {
        request(method, path, body).flatMap { Int($0.dropFirst("HTTP/1.1 ".count).prefix(3)) }
    }

    private func request(_ method: String, _ path: String, _ body: String) -> String? {
        let bytes = Array(body.utf8)
        guard let descriptor = begin(method, path, bodyBytes: bytes.count) else { return nil }
        defer { close(descriptor) }
        // The broker may refuse a request before it has read the body.
        _ = sendsAll(bytes, to: descriptor)
        return respond(descriptor)
    }

    /// Connects and sends the head of a request. The caller must close the returned descriptor.
    func begin(_ method: String, _ path: String, bodyBytes: Int) -> Int32? {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { return nil }
        // A broker without API keys requires its loopback address in the Host header.
        var head = "\(method) \(path) HTTP/1.1\r\nHost: \(address):\(port)\r\nConnection: close\r\n"
        if !key.isEmpty { head += "Authorization: Bearer \(key)\r\n" }
        if bodyBytes > 0 {
            head += "Content-Type: application/json\r\nContent-Length: \(bodyBytes)\r\n"
        }
        let bytes = Array((head + "\r\n").utf8)
        guard startsConnecting(descriptor), sendsAll(bytes, to: descriptor) else {
            close(descriptor)
            return nil
        }
        return descriptor
    }

    private func startsConnecting(_ descriptor: Int32) -> Bool {
        var target = sockaddr_in()
        target.sin_family = sa_family_t(AF_INET)
        target.sin_port = port.bigEndian
        target.sin_addr.s_addr = address.v4.bigEndian
        let size = socklen_t(MemoryLayout<sockaddr_in>.size)
        return withUnsafePointer(to: &target) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(descriptor, $0, size) == 0 || errno == EINPROGRESS
            }
        }
    }

    private func sendsAll(_ bytes: [UInt8], to descriptor: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            guard becomesReady(descriptor, for: POLLOUT) else { return false }
            let count = rest.withUnsafeBytes {
                send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
            }
            guard count > 0 else { return false }
            rest = rest.dropFirst(count)
        }
        return true
    }

    /// Returns false after the timeout or Ctrl-C. A socket's own timeouts would also end the wait
    /// when the process is suspended, or when an io_uring of this thread closes.
    private func becomesReady(_ descriptor: Int32, for event: Int32) -> Bool {
        var entry = pollfd(fd: descriptor, events: Int16(event), revents: 0)
        return poll(&entry, 1, Self.timeoutMilliseconds) > 0
    }

    private func respond(_ descriptor: Int32) -> String? {
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 64 << 10)
        while bytes.count < Self.pageBytesMax {
            guard becomesReady(descriptor, for: POLLIN) else { return nil }
            let count = recv(descriptor, &buffer, buffer.count, 0)
            if count == 0 { break }
            guard count > 0 else { return nil }
            bytes += buffer[..<count]
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
