import Foundation
import Glibc
import TestKit
import Testing

/// Tests the program with TLS files, other nodes and health probes.
@Suite("apus serve on the network", .serialized)
struct NetworkProcessTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("network") }

    private func serve(_ name: String, _ options: [String]) throws -> ChildProcess {
        try ChildProcess(
            path: ServeTests.program,
            arguments: ["serve", "--ready-file", directory.file("ready-" + name)]
                + ["--data", directory.file("data/" + name)]
                + (["loops=1"] + options).flatMap { ["--set", $0] })
    }

    private func address(of listener: String, _ name: String, _ node: ChildProcess) throws -> String
    {
        let text = try #require(node.waitForFile(directory.file("ready-" + name)), "\(node.output)")
        let report = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        return try #require((report?["listeners"] as? [String: String])?[listener])
    }

    @discardableResult
    private func run(_ command: String) throws -> (status: Int32?, output: String) {
        let words = command.split(separator: " ").map(String.init)
        let child = try ChildProcess(
            path: "/usr/bin/env", arguments: ["-C", directory.path] + words)
        return (child.waitForExit(), child.output)
    }

    private func initialMember(_ name: String, _ options: [String] = []) throws -> ChildProcess {
        let nodes = ["one", "two"].map { "unix:" + directory.file("links-" + $0) }
        return try serve(
            name,
            ["tcp", "http", "links"].map {
                "listeners.\($0)=unix:" + directory.file("\($0)-\(name)")
            }
                + ["cluster.nodes=" + nodes.joined(separator: ",")] + options)
    }

    @Test("one name is served with ECDSA and RSA, from encrypted keys, with the chosen ciphers")
    func certificatesAndCiphers() throws {
        let password = try directory.write("open sesame\n", to: "password")
        for (name, key) in [("ec", "ec -pkeyopt ec_paramgen_curve:P-256"), ("rsa", "rsa:2048")] {
            let made = try run(
                "openssl req -x509 -newkey \(key) -passout file:password -keyout \(name).key "
                    + "-out \(name).pem -subj /CN=localhost -days 90")
            try #require(made.status == 0, "\(made.output)")
        }
        let ciphers = ["ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES128-CCM"]
        let node = try serve(
            "tls",
            [
                "address=127.0.0.1:0", "keyPasswordFile=" + password,
                "certificates=\(directory.file("ec.pem")),\(directory.file("rsa.pem"))",
                "keys=\(directory.file("ec.key")),\(directory.file("rsa.key"))",
                "ciphers=" + ciphers.joined(separator: ","), "cipherSuites=TLS_AES_128_CCM_SHA256",
            ].map { "listeners.tls." + $0 })
        let client = "openssl s_client -connect \(try address(of: "tls", "tls", node)) "
        for name in ["-servername localhost", "-noservername"] {
            for cipher in ciphers {
                #expect(try run(client + "\(name) -tls1_2 -cipher \(cipher)").status == 0)
            }
        }
        #expect(try run(client + "-tls1_2 -cipher AES128-SHA").status != 0)
        #expect(try run(client + "-tls1_3 -ciphersuites TLS_AES_128_CCM_SHA256").status == 0)
        #expect(try run(client + "-tls1_3 -ciphersuites TLS_AES_128_GCM_SHA256").status != 0)
    }

    @Test("the MQTT listener accepts connections as soon as /readyz returns 200")
    func readiness() throws {
        let nodes = [try initialMember("one"), try initialMember("two")]
        let probe = Array(
            "GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".utf8)
        let connect: [UInt8] = [0x10, 13, 0, 4] + Array("MQTT".utf8) + [4, 2, 0, 0, 0, 1, 0x61]
        for isRestart in [false, true] {
            let restarted =
                isRestart ? [try initialMember("one"), try initialMember("two")] : nodes
            #expect(
                Patience.waits { exchange("http-one", probe).starts(with: "HTTP/1.1 200".utf8) })
            #expect(exchange("tcp-one", connect) == [0x20, 2, 0, 0])
            for node in restarted { node.send(signal: SIGKILL) }
            for node in restarted { _ = node.waitForExit() }
        }
    }

    /// Sends a request on a Unix socket and returns the first bytes of the response. The result is
    /// empty if the connection is refused.
    private func exchange(_ name: String, _ request: [UInt8]) -> [UInt8] {
        let socket = BlockingSocket(unixPath: directory.file(name))
        socket.send(request)
        guard case .bytes(let bytes) = socket.receive() else { return [] }
        return bytes
    }

    @Test("nodes with different keys log a message that names cluster.keyFile")
    func wrongKey() throws {
        let nodes = try ["one", "two"].map { name in
            let key = try directory.write(String(repeating: name, count: 20), to: "key-" + name)
            return try initialMember(name, ["cluster.keyFile=" + key])
        }
        #expect(nodes[0].waitForOutput("the same cluster.keyFile"))
        withExtendedLifetime(nodes) {}
    }

    @Test("an HTTP port in use is reported in plain words")
    func portInUse() throws {
        let first = try serve("first", ["listeners.tcp=127.0.0.1:0", "listeners.http=127.0.0.1:0"])
        let taken = try address(of: "http", "first", first)
        let second = try serve("second", ["listeners.tcp=127.0.0.1:0", "listeners.http=" + taken])
        #expect(second.waitForExit() == 2)
        #expect(second.output.contains("\(taken): Address already in use"))
        #expect(second.output.contains("or change listeners.http.address"))
        #expect(first.terminate() == 0)
    }
}
