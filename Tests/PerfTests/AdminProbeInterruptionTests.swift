import CLinux
import Foundation
import Glibc
import PerfLoad
import Testing

@Suite("Interrupted requests to the admin port")
struct AdminProbeInterruptionTests {
    private static let response =
        "HTTP/1.1 200 OK\r\n\r\n# TYPE apus_memory_bytes gauge\n"
        + "apus_memory_bytes{owner=\"timers\"} 72\n"

    @Test(
        "a request gets its response although a closed io_uring interrupts its thread",
        .enabled(if: apus_uring_probe() == 0, "io_uring is not available"))
    func interrupted() throws {
        let (listener, port) = try Self.listenOnLoopback()
        let probe = try #require(AdminProbe("127.0.0.1:\(port)"))
        Thread.detachNewThread { Self.respondLate(on: listener) }
        // This opens and closes a ring. The interruption follows some milliseconds later.
        try #require(apus_uring_probe() == 0)
        #expect(probe.memory() == ["timers": 72])
    }

    private static func listenOnLoopback() throws -> (descriptor: Int32, port: UInt16) {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isListening = withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, size) == 0 && listen(descriptor, 1) == 0
                    && getsockname(descriptor, $0, &size) == 0
            }
        }
        try #require(isListening)
        return (descriptor, UInt16(bigEndian: address.sin_port))
    }

    private static func respondLate(on listener: Int32) {
        defer { close(listener) }
        let connection = accept(listener, nil, nil)
        defer { close(connection) }
        var request = [UInt8](repeating: 0, count: 1_024)
        guard recv(connection, &request, request.count, 0) > 0 else { return }
        poll(nil, 0, 200)
        send(connection, response, response.utf8.count, Int32(MSG_NOSIGNAL))
        // Closing would not end the connection while a child process has a copy of it.
        shutdown(connection, Int32(SHUT_WR))
    }
}
