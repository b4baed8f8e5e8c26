import Foundation
import Glibc
import TestKit
import Testing

/// Tests the program as an operator starts it.
@Suite("apus serve")
struct ServeTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("serve") }

    static var program: String { ChildProcess.builtProgram("apus") }

    private func serve(
        _ arguments: [String], data: String? = nil, environment: [String: String] = [:]
    ) throws -> ChildProcess {
        try ChildProcess(
            path: Self.program,
            arguments: ["serve", "--ready-file", directory.file("ready")]
                + ["--data", data ?? directory.file("data"), "--set", "loops=2"] + arguments,
            environment: environment)
    }

    private func ready(_ process: ChildProcess) throws -> [String: Any] {
        let text = try #require(
            process.waitForFile(directory.file("ready")), "no ready file")
        let value = try JSONSerialization.jsonObject(with: Data(text.utf8))
        return try #require(value as? [String: Any])
    }

    private static let anyPort = ["--set", "listeners.tcp=127.0.0.1:0"]

    @Test(
        """
        [attack 19] serve reports its listeners, keeps its data directory private and stops on \
        SIGTERM
        """)
    func lifeCycle() throws {
        let node = try serve(
            Self.anyPort + ["--set", "listeners.ws=127.0.0.1:0", "--set", "poller=epoll"])
        let report = try ready(node)
        #expect(report["pid"] as? Int == Int(node.pid))
        #expect(report["poller"] as? String == "epoll")
        #expect(report["loops"] as? Int == 2)
        let listeners = try #require(report["listeners"] as? [String: String])
        #expect(Set(listeners.keys) == ["tcp", "ws"])
        #expect(listeners.values.allSatisfy { $0.hasPrefix("127.0.0.1:") && !$0.hasSuffix(":0") })
        var status = stat()
        #expect(stat(directory.file("data"), &status) == 0)
        #expect(status.st_mode & 0o777 == 0o700)
        #expect(node.terminate() == 0)
        #expect(node.output.contains("stopped"))
    }

    @Test("every listener is logged under its own name, including the cluster listeners")
    func announcements() throws {
        let links = directory.file("links")
        let node = try serve(
            Self.anyPort + [
                "--set", "listeners.peers.kind=links", "--set",
                "listeners.peers.address=unix:" + links, "--set", "listeners.gossip=127.0.0.1:0",
            ])
        let listeners = try #require(try ready(node)["listeners"] as? [String: String])
        #expect(Set(listeners.keys) == ["tcp", "peers"])
        #expect(node.waitForOutput("listener peers: links from other nodes on "))
        #expect(node.waitForOutput("listener gossip: gossip on "))
        #expect(node.terminate() == 0)
    }

    @Test("serve shuts down cleanly however often it receives SIGTERM")
    func impatience() throws {
        let node = try serve(Self.anyPort)
        _ = try ready(node)
        let hasEnded = Patience.waits {
            node.send(signal: SIGTERM)
            return !node.isRunning
        }
        #expect(hasEnded && node.waitForExit() == 0)
    }

    @Test("check reports the errors that serve would reject")
    func checks() throws {
        func check(_ arguments: [String]) throws -> (status: Int32?, output: String) {
            let process = try ChildProcess(path: Self.program, arguments: ["check"] + arguments)
            return (process.waitForExit(), process.output)
        }
        #expect(try check([]).status == 0)
        let bans = try directory.write("nobody\n", to: "bans")
        let banned = try check(["--set", "authentication.banFile=" + bans])
        #expect(banned.status == 1 && banned.output.contains("incomplete ban"))
        let key = try directory.write("short", to: "key")
        let sealed = try check([
            "--set", "listeners.links=127.0.0.1:7947", "--set", "cluster.keyFile=" + key,
        ])
        #expect(sealed.status == 1 && sealed.output.contains("a key needs 32"))
        let mute = try check([
            "--set", "listeners.links=127.0.0.1:7947", "--set", "listeners.gossip=unix:/gossip",
        ])
        #expect(mute.status == 1 && mute.output.contains("needs an address with a port"))
    }

    @Test("adding an API key keeps the existing keys, whatever their line endings")
    func keys() throws {
        let others = "# keys\r\nops:sha256:00\r\nwatch:sha256:11\r\n"
        let path = try directory.write(others, to: "keys")
        let process = try ChildProcess(path: Self.program, arguments: ["apikey", path, "new"])
        #expect(process.waitForExit() == 0)
        let text = try String(contentsOfFile: path, encoding: .utf8)
        #expect(text.hasPrefix(others + "new:sha256:"))
    }

    @Test(
        "[event reloaded, reloadFailed] a broken file at a reload leaves the node as it was"
    )
    func brokenReload() throws {
        let rules = try directory.write("default allow\n", to: "acl")
        let node = try serve(Self.anyPort + ["--set", "authorisation.file=\(rules)"])
        _ = try ready(node)
        try directory.write("nonsense\n", to: "acl")
        node.send(signal: SIGHUP)
        #expect(node.waitForOutput("RELOAD_FAILED"))
        try directory.write("default deny\n", to: "acl")
        node.send(signal: SIGHUP)
        #expect(node.waitForOutput("'users, rules and tenants'"))
        #expect(node.terminate() == 0)
    }

    @Test(
        """
        [event certificateExpiring] a certificate that expires in a few days is reported at \
        startup
        """)
    func expiringCertificate() throws {
        let key = directory.file("key.pem")
        let chain = directory.file("chain.pem")
        let openssl = try ChildProcess(
            path: "/usr/bin/openssl",
            arguments: [
                "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                "-keyout", key, "-out", chain, "-days", "5", "-subj", "/CN=localhost",
            ])
        #expect(openssl.waitForExit() == 0)
        let configuration = try directory.write(
            """
            listeners:
              tls: {address: 127.0.0.1:0, kind: tls, certificates: [\(chain)], keys: [\(key)]}
            """, to: "apus.yml")
        let node = try serve(["--config", configuration])
        _ = try ready(node)
        #expect(node.waitForOutput("CERTIFICATE_EXPIRING"))
        #expect(node.output.contains("path='\(chain)' days=4"))
        #expect(node.terminate() == 0)
    }

    @Test("systemd is notified that the node is ready, alive and stopping")
    func systemd() throws {
        let socket = try NotifySocket(directory.file("notify"))
        let node = try serve(
            Self.anyPort,
            environment: ["NOTIFY_SOCKET": socket.path, "WATCHDOG_USEC": "300000"])
        var first = socket.receive()
        // A slow start sends status messages first.
        while first.contains("STATUS=") { first = socket.receive() }
        #expect(first == "READY=1\n")
        #expect(socket.receive() == "WATCHDOG=1\n")
        #expect(socket.receive() == "WATCHDOG=1\n")
        node.send(signal: SIGTERM)
        var last = socket.receive()
        while last == "WATCHDOG=1\n" { last = socket.receive() }
        #expect(last == "STOPPING=1\n")
        #expect(node.waitForExit() == 0)
    }

    @Test("a node that waits for its peers extends systemd's start timeout, and says why")
    func systemdWaits() throws {
        let socket = try NotifySocket(directory.file("notify"))
        let (own, other) = ("unix:" + directory.file("own"), "unix:" + directory.file("other"))
        let node = try serve(
            Self.anyPort + [
                "--set", "listeners.links=" + own, "--set", "cluster.nodes=\(own),\(other)",
            ],
            environment: ["NOTIFY_SOCKET": socket.path])
        var message = socket.receive()
        while message.hasSuffix("STATUS=starting\n") { message = socket.receive() }
        #expect(message.hasPrefix("EXTEND_TIMEOUT_USEC=") && message.contains("STATUS=waiting for"))
        #expect(node.terminate() == 0)
    }

    @Test("reloads do not hold back systemd's watchdog")
    func watchdogDuringReloads() throws {
        let socket = try NotifySocket(directory.file("notify"))
        let node = try serve(
            Self.anyPort, environment: ["NOTIFY_SOCKET": socket.path, "WATCHDOG_USEC": "1500000"])
        let isAlive = Patience.waits {
            let message = socket.receive()
            if message == "READY=1\n" { node.send(signal: SIGHUP) }
            return message == "WATCHDOG=1\n"
        }
        #expect(isAlive)
        #expect(node.terminate() == 0)
    }

    @Test("a configuration error exits with 1, and an environment error with 2")
    func exits() throws {
        let wrong = try serve(["--set", "loops=none"])
        #expect(wrong.waitForExit() == 1)
        let noFile = try serve(Self.anyPort + ["--set", "authorisation.file=/nowhere"])
        #expect(noFile.waitForExit() == 1)
        let noDirectory = try serve(Self.anyPort, data: "/proc/apus")
        #expect(noDirectory.waitForExit() == 2)
    }
}

/// The socket on which systemd listens.
private struct NotifySocket {
    let path: String
    private let socket: BlockingSocket

    init(_ path: String) throws {
        self.path = path
        socket = BlockingSocket(datagramsAt: path)
        try #require(socket.isOpen, "cannot bind \(path)")
    }

    /// Returns the next message, or an empty string on timeout.
    func receive() -> String {
        guard case .bytes(let bytes) = socket.receive() else { return "" }
        return String(decoding: bytes, as: UTF8.self)
    }
}
