import Base
import Foundation
import Glibc
import TestKit
import Testing

/// Runs `apus ctl` against the node processes `a`, `b` and `c`, which all have the same seeds.
@Suite("apus ctl", .serialized)
struct CtlTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("ctl") }

    private func links(_ name: String) -> String { "unix:" + directory.file("links-" + name) }
    private func http(_ name: String) -> String { directory.file("http-" + name) }

    /// Starts a node and returns once its HTTP port responds.
    private func serve(_ name: String, _ more: [String] = []) throws -> ChildProcess {
        unlink(directory.file("ready-" + name))
        let settings = [
            "loops=2", "pinLoops=false", "listeners.tcp=127.0.0.1:0",
            "listeners.http=unix:\(http(name))",
            "listeners.links=\(links(name))", "cluster.clientAddress=\(name).example",
            "cluster.join=\(links("a")),\(links("b")),\(links("c"))",
        ]
        let files = [
            "--ready-file", directory.file("ready-" + name), "--data", directory.file(name),
        ]
        let node = try ChildProcess(
            path: ServeTests.program,
            arguments: ["serve"] + files + (settings + more).flatMap { ["--set", $0] },
            environment: [:])
        try waitFor("ok") { try get("/healthz", at: name) }
        return node
    }

    private func cluster() throws -> [ChildProcess] {
        let nodes = try ["a", "b", "c"].map { try serve($0) }
        try ctl("cluster init", at: "a")
        for name in ["a", "b", "c"] {
            try waitFor(#""reasons":[],"status":"ready","toleratedFailures":1"#) {
                try get("/readyz", at: name)
            }
        }
        return nodes
    }

    @discardableResult
    private func ctl(
        _ line: String, at name: String, ends code: Int32 = 0, key: String = ""
    ) throws -> String {
        let process = try ChildProcess(
            path: ServeTests.program, arguments: ["ctl"] + line.components(separatedBy: " "),
            environment: ["APUSCTL_URL": "unix:" + http(name), "APUSCTL_API_KEY": key])
        let status = process.waitForExit()
        try #require(status == code, "\(line): \(process.output)")
        return process.output
    }

    private func get(_ path: String, at name: String) throws -> String {
        let curl = try ChildProcess(
            path: "/usr/bin/curl",
            arguments: ["-s", "--unix-socket", http(name), "http://localhost" + path])
        _ = curl.waitForExit()
        return curl.output
    }

    private func waitFor(_ text: String, in read: () throws -> String) throws {
        var last = ""
        let hasCome = try Patience.waits {
            last = try read()
            return last.contains(text)
        }
        try #require(hasCome, "no '\(text)' in: \(last)")
    }

    /// Returns a numeric field of a node from the cluster status reported by `b`.
    private func metric(_ field: String, of name: String) throws -> Int? {
        let text = try ctl("cluster status --json", at: "b")
        let response = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        let nodes = response?["nodes"] as? [[String: Any]]
        return nodes?.first { $0["address"] as? String == links(name) }?[field] as? Int
    }

    /// Connects a client to node `a` and sends CONNECT. Level 4 is MQTT 3.1.1.
    private func connect(_ node: ChildProcess, level: UInt8 = 5) throws -> BlockingSocket {
        let text = try #require(node.waitForFile(directory.file("ready-a")), "\(node.output)")
        let report = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        let address = (report?["listeners"] as? [String: String])?["tcp"] ?? ""
        let port = try #require(address.split(separator: ":").last.flatMap { UInt16($0) })
        let rest: [UInt8] = level == 5 ? [0, 0, 0] : [0, 0]
        let client = BlockingSocket(port: port)
        client.send([0x10, UInt8(10 + rest.count), 0, 4, 77, 81, 84, 84, level, 2, 0, 0] + rest)
        return client
    }

    /// Reads the next packet, a short CONNACK or DISCONNECT. Returns its reason code and the nodes
    /// that it refers to.
    private func verdict(_ client: BlockingSocket) -> String {
        guard case .bytes(let bytes) = client.receive(), bytes.count > 2 else { return "nothing" }
        let text = String(decoding: bytes, as: UTF8.self)
        let named = ["a", "b", "c"].filter { text.contains($0 + ".example") }
        return ([String(bytes[bytes[0] == 0x20 ? 3 : 2], radix: 16)] + named).joined(separator: " ")
    }

    @Test(
        """
        init bootstraps one cluster, only once, and the bootstrapping node restarts with the same \
        ID
        """)
    func initialize() throws {
        var nodes = [try serve("a"), try serve("b")]
        #expect(try ctl("cluster status", at: "a", ends: 2).contains("starting"))
        // A waiting node has a different ID after each start.
        #expect(nodes[0].waitForOutput("waiting for"))
        _ = nodes[0].terminate()
        nodes[0] = try serve("a")
        #expect(try ctl("cluster init", at: "a").contains("has bootstrapped a cluster"))
        for name in ["b", "a"] {
            #expect(try ctl("cluster init", at: name, ends: 1).contains("clusterExists"))
        }
        try waitFor(#""ready""#) { try get("/readyz", at: "b") }
        #expect(try ctl("cluster status", at: "b").contains("tolerates 0 failures."))
        let id = try #require(try metric("id", of: "a"))
        #expect(nodes[0].terminate() == 0)
        nodes[0] = try serve("a")
        try ctl("cluster init", at: "a", ends: 1)
        try waitFor(#""ready""#) { try get("/readyz", at: "a") }
        #expect(try ctl("cluster ranges", at: "a").contains("\(id)"))
        withExtendedLifetime(nodes) {}
    }

    @Test(
        "a drained node leads no range and serves no client, even after a restart, until undrained")
    func drain() throws {
        var nodes = try cluster()
        for name in ["b", "c"] {
            try waitFor(name + ".example") { try ctl("cluster status --json", at: "a") }
        }
        let client = try connect(nodes[0])
        #expect(verdict(client) == "0")
        try ctl("node drain \(links("a")) --wait", at: "b")
        #expect(verdict(client) == "9c b c")
        #expect(try metric("rangesLed", of: "a") == 0)
        #expect(try get("/readyz", at: "a").contains(#""code":"drained""#))
        #expect(try get("/metrics", at: "a").contains("\napus_cluster_tolerated_failures 1\n"))
        #expect(verdict(try connect(nodes[0])) == "9c b c")
        try ctl("node drain self", at: "c")
        try waitFor("9c b.") { verdict(try connect(nodes[0])) + "." }
        #expect(try ctl("node drain self", at: "b", ends: 1).contains("nodeLast"))
        #expect(nodes[0].terminate() == 0)
        nodes[0] = try serve("a")
        #expect(verdict(try connect(nodes[0], level: 4)) == "3")
        try ctl("node undrain \(links("a"))", at: "c")
        try waitFor("0") { verdict(try connect(nodes[0])) }
        #expect(try Patience.waits { try metric("rangesLed", of: "a") != 0 })
        withExtendedLifetime(nodes) {}
    }

    @Test("a drained node leaves, also while another one is drained")
    func leave() throws {
        let nodes = try cluster()
        try ctl("node leave self --wait", at: "a", ends: 64)
        for name in ["a", "c"] { try ctl("node drain self --wait", at: name) }
        try ctl("node leave \(links("a")) --wait", at: "b")
        #expect(try metric("id", of: "a") == nil)
        #expect(nodes[0].waitForExit() == 0)
        withExtendedLifetime(nodes) {}
    }

    /// The inbox ranges as a node lists them.
    private func inboxRanges(at name: String) throws -> [[String: Any]] {
        let text = try ctl("cluster ranges --store inbox --json", at: name)
        let response = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        return response?["ranges"] as? [[String: Any]] ?? []
    }

    @Test("any node splits a range, pre-splits a store and transfers a leader")
    func ranges() throws {
        let nodes = try cluster()
        try ctl("balancer pause", at: "b")
        for (name, key) in [("a", "0030"), ("b", "0020"), ("c", "0010")] {
            try waitFor("The balancer is paused.") { try ctl("balancer status", at: name) }
            #expect(try ctl("range split inbox-1 --key \(key)", at: name).contains("at key \(key)"))
            for other in ["a", "b", "c"] {
                try waitFor(" \(key) ") { try ctl("cluster ranges --store inbox", at: other) }
            }
            try ctl("range transfer inbox-1 self", at: name)
            #expect(try inboxRanges(at: name).first?["leader"] as? Int == metric("id", of: name))
        }
        #expect(try ctl("range split inbox-1 --key 0010", at: "a", ends: 1).contains("keyInvalid"))
        #expect(try ctl("range split inbox-1", at: "a", ends: 1).contains("singleKey"))
        #expect(try ctl("range split system-1", at: "a", ends: 1).contains("storeNotSplittable"))
        try ctl("range split 1", at: "a", ends: 64)
        try ctl("range presplit --store inbox --count 20 --wait", at: "b")
        #expect(try inboxRanges(at: "b").count == 20)
        try ctl("balancer resume", at: "c")
        try waitFor("not paused") { try ctl("balancer status", at: "a") }
        withExtendedLifetime(nodes) {}
    }

    @Test("the voters of a store go down and up, and an impossible number is refused")
    func replicas() throws {
        let nodes = try cluster()
        let command = "cluster replicas --store inbox --voters "
        #expect(try ctl(command + "2", at: "a", ends: 1).contains("votersEven"))
        #expect(try ctl(command + "5", at: "a", ends: 1).contains("the cluster has 3"))
        try ctl("cluster replicas --voters 3", at: "a", ends: 64)
        for voters in [1, 3] {
            try ctl(command + "\(voters) --wait", at: "b")
            let counts = try inboxRanges(at: "b").map { ($0["voters"] as? [Int])?.count }
            #expect(Set(counts) == [voters])
        }
        withExtendedLifetime(nodes) {}
    }

    @Test("a dead node reduces the tolerated failures and can be evicted")
    func evict() throws {
        let nodes = try cluster()
        let id = try #require(try metric("id", of: "c"))
        #expect(try ctl("cluster status", at: "b").contains("tolerates 1 failure."))
        #expect(try ctl("node evict \(id)", at: "b", ends: 1).contains("nodeAlive"))
        nodes[2].send(signal: SIGKILL)
        try waitFor(" down ") { try ctl("cluster status", at: "b") }
        #expect(try ctl("cluster status", at: "b").hasSuffix("tolerates 0 failures.\n"))
        try ctl("node evict \(id)", at: "b")
        #expect(try Patience.waits { try metric("id", of: "c") == nil })
        withExtendedLifetime(nodes) {}
    }

    @Test("status shows a lost majority, even though no node can be recorded as dead")
    func minority() throws {
        let nodes = try cluster()
        for name in ["b", "c"] {
            try waitFor(name + ".example") { try ctl("cluster status --json", at: "a") }
        }
        for node in nodes[1...] { node.send(signal: SIGKILL) }
        try waitFor("0 failures. Ranges without a majority") { try ctl("cluster status", at: "a") }
        #expect(try !ctl("cluster ranges", at: "a").contains("yes"))
        withExtendedLifetime(nodes) {}
    }

    @Test("the key comes from a file or the environment, and each failure has its exit code")
    func failures() throws {
        #expect(try ctl("cluster status", at: "a", ends: 2).contains("cannot connect"))
        try ctl("cluster status --url ftp://localhost", at: "a", ends: 64)
        try ctl("cluster recover --lost 1,0", at: "a", ends: 64)
        let (keys, file) = (directory.file("keys"), directory.file("key"))
        let maker = try ChildProcess(path: ServeTests.program, arguments: ["apikey", keys, "me"])
        #expect(maker.waitForExit() == 0)
        try FileBytes.replace(file, with: Array(maker.output.utf8))
        let node = try serve("a", ["admin.apiKeyFile=" + keys])
        try ctl("cluster init", at: "a", ends: 4)
        try ctl("cluster init", at: "a", ends: 4, key: "wrong")
        try ctl("cluster init --key-file " + file, at: "a", key: "wrong")
        #expect(try ctl("node drain 7", at: "a", ends: 1, key: maker.output).contains("no node"))
        node.send(signal: SIGSTOP)
        defer { node.send(signal: SIGCONT) }
        #expect(try ctl("cluster status --timeout 1", at: "a", ends: 3).contains("timed out"))
    }
}
