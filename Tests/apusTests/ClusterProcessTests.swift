import Base
import Foundation
import Glibc
import TestKit
import Testing

/// Runs the nodes of a cluster as processes and controls them as an operator would.
@Suite("A cluster of apus serve processes", .serialized)
struct ClusterProcessTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("processes") }

    private func serve(_ name: String, _ arguments: [String] = []) throws -> ChildProcess {
        unlink(directory.file("ready-" + name))
        return try ChildProcess(
            path: ServeTests.program,
            arguments: [
                "serve", "--ready-file", directory.file("ready-" + name), "--data",
                directory.file("data-" + name), "--set", "loops=1", "--set",
                "listeners.tcp=127.0.0.1:0", "--set", "listeners.http=127.0.0.1:0", "--set",
                "listeners.links=unix:" + directory.file("links-" + name),
            ] + arguments, environment: [:])
    }

    /// Returns the node's listening addresses by listener name.
    private func listeners(_ name: String, _ process: ChildProcess) throws -> [String: String] {
        let text = try #require(
            process.waitForFile(directory.file("ready-" + name)),
            "\(name) is not ready: \(process.output)")
        let report = try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any]
        return try #require(report?["listeners"] as? [String: String])
    }

    private func request(
        _ method: String, _ path: String, at address: String?, json: String? = nil
    ) throws -> (status: String, body: Any?) {
        let curl = try ChildProcess(
            path: "/usr/bin/curl",
            arguments: [
                "-s", "-X", method, "-w", "\n%{http_code}",
                "http://\(try #require(address))\(path)",
            ] + (json.map { ["-H", "Content-Type: application/json", "-d", $0] } ?? []))
        #expect(curl.waitForExit() == 0)
        let lines = curl.output.split(separator: "\n")
        return (
            lines.last.map(String.init) ?? "",
            try? JSONSerialization.jsonObject(with: Data(lines.dropLast().joined().utf8))
        )
    }

    private func nodes(at address: String?) throws -> [[String: Any]] {
        let response = try request("GET", "/api/v1/cluster/nodes", at: address)
        return (response.body as? [String: Any])?["nodes"] as? [[String: Any]] ?? []
    }

    /// Returns whether all three nodes are voters in every range, so that two can continue without
    /// the third.
    private func isSafe(at address: String?) throws -> Bool {
        let nodes = try nodes(at: address)
        let ranges = nodes.reduce(0) { $0 + ($1["rangesLed"] as? Int ?? 0) }
        return nodes.count == 3 && ranges > 0
            && nodes.allSatisfy { $0["rangesVoted"] as? Int == ranges }
    }

    @Test("a killed node can be removed, and exits with an error if it restarts")
    func remove() throws {
        let first = try serve("first")
        let http = try listeners("first", first)["http"]
        let join = ["--set", "cluster.join=unix:" + directory.file("links-first")]
        let second = try serve("second", join)
        _ = try listeners("second", second)
        let id = try #require(
            try nodes(at: http).first { $0["isSelf"] as? Bool == false }?["id"] as? Int)
        let third = try serve("third", join)
        _ = try listeners("third", third)
        #expect(try Patience.waits { try isSafe(at: http) })
        #expect(try request("DELETE", "/api/v1/cluster/nodes/\(id)", at: http).status == "409")
        second.send(signal: SIGKILL)
        _ = second.waitForExit()
        let isRemoved = try Patience.waits {
            try request("DELETE", "/api/v1/cluster/nodes/\(id)", at: http).status == "204"
        }
        #expect(isRemoved)
        #expect(try nodes(at: http).count == 2)
        let ghost = try serve("second", join)
        #expect(ghost.waitForExit() == 4)
        #expect(ghost.output.contains("no longer a member of its cluster"))
        #expect(first.terminate() == 0)
        #expect(third.terminate() == 0)
    }

    @Test(
        "[event rangeRecovered] the last of three nodes can be recovered, and new nodes join it",
        arguments: [false, true])
    func recover(isRestarted: Bool) throws {
        let join = ["--set", "cluster.join=unix:" + directory.file("links-first")]
        var first = try serve("first")
        var http = try listeners("first", first)["http"]
        let others = try ["second", "third"].map { try serve($0, join) }
        #expect(try Patience.waits { try isSafe(at: http) })
        let ids = try nodes(at: http).filter { $0["isSelf"] as? Bool == false }
            .compactMap { $0["id"] as? Int }
        func ask(accepts: Bool) throws -> String {
            let json = #"{"lostNodes": \#(ids), "acceptDataLoss": \#(accepts)}"#
            return try request("POST", "/api/v1/cluster/recover", at: http, json: json).status
        }
        let message = #"{"topic": "kept", "qos": 1, "retain": true, "payload": "x"}"#
        #expect(try request("POST", "/api/v1/publish", at: http, json: message).status == "200")
        #expect(try ask(accepts: true) == "409")
        for other in others { other.send(signal: SIGKILL) }
        if isRestarted {
            first.send(signal: SIGKILL)
            _ = first.waitForExit()
            first = try serve("first", ["--set", "listeners.http=" + (http ?? "")])
            #expect(first.waitForOutput("waiting for"))
        }
        #expect(try Patience.waits { try ask(accepts: false) == "200" })
        #expect(try ask(accepts: true) == "202")
        #expect(first.waitForOutput("RANGE_RECOVERED range='system range"))
        #expect(first.waitForOutput("range recovery has finished"))
        unlink(directory.file("ready-first"))
        http = try listeners("first", first)["http"]
        #expect(try request("GET", "/api/v1/retained/kept", at: http).status == "200")
        #expect(try serve("second", join).waitForExit() == 4)
        let new = try ["fourth", "fifth"].map { try serve($0, join) }
        #expect(try Patience.waits { try isSafe(at: http) })
        withExtendedLifetime(new) {}
    }

    @Test(
        "nodes that all come back at new addresses find each other", arguments: ["join", "nodes"])
    func allMoved(option: String) throws {
        let names = ["a", "b", "c"]
        func start(_ option: String, at prefix: String) throws -> [ChildProcess] {
            let links = names.map { "unix:" + directory.file(prefix + $0) }
            let list = "cluster.\(option)=" + links.joined(separator: ",")
            return try zip(names, links).map {
                try serve($0, ["--set", list, "--set", "listeners.links=" + $1])
            }
        }
        let old = try start("nodes", at: "old-")
        for (name, node) in zip(names, old) { _ = try listeners(name, node) }
        for node in old { node.send(signal: SIGTERM) }
        for node in old { #expect(node.waitForExit() == 0) }
        let new = try start(option, at: "new-")
        for (name, node) in zip(names, new) {
            let http = try listeners(name, node)["http"]
            let knowsAll = try Patience.waits {
                try nodes(at: http).compactMap { $0["address"] as? String }.sorted()
                    == names.map { "unix:" + directory.file("new-" + $0) }
            }
            #expect(knowsAll)
        }
        withExtendedLifetime(new) {}
    }

    @Test("a node that is asked to leave exits successfully by itself")
    func leave() throws {
        let first = try serve("first")
        let http = try listeners("first", first)["http"]
        let second = try serve(
            "second", ["--set", "cluster.join=unix:" + directory.file("links-first")])
        _ = try listeners("second", second)
        let id = try #require(
            try nodes(at: http).first { $0["isSelf"] as? Bool == true }?["id"] as? Int)
        #expect(
            try request("POST", "/api/v1/cluster/nodes/\(id)/leave", at: http).status == "202")
        #expect(first.waitForExit() == 0)
        #expect(first.output.contains("is leaving the cluster"))
        #expect(second.terminate() == 0)
    }

    /// Starts three nodes and calls `prepare` with the third and its listeners. Then suspends the
    /// third until the others have declared it down, resumes it and calls `check`.
    private func suspendThirdNode(
        _ arguments: [String], prepare: (ChildProcess, [String: String]) throws -> Void,
        check: (ChildProcess) throws -> Void
    ) throws {
        let first = try serve("first")
        let http = try listeners("first", first)["http"]
        let join = ["--set", "cluster.join=unix:" + directory.file("links-first")]
        let second = try serve("second", join)
        _ = try listeners("second", second)
        let third = try serve("third", join + arguments)
        let addresses = try listeners("third", third)
        #expect(try Patience.waits { try isSafe(at: http) })
        let id = try #require(
            try nodes(at: addresses["http"]).first { $0["isSelf"] as? Bool == true }?["id"]
                as? Int)
        try prepare(third, addresses)
        third.send(signal: SIGSTOP)
        let isGivenUp = try Patience.waits {
            try nodes(at: http).contains {
                $0["id"] as? Int == id && $0["state"] as? String == "down"
            }
        }
        third.send(signal: SIGCONT)
        #expect(isGivenUp)
        try check(third)
        withExtendedLifetime((first, second)) {}
    }

    /// Returns the main thread's CPU affinity and its blocked signals.
    private func traits(of process: ChildProcess) throws -> [String] {
        let status = try FileBytes.read("/proc/\(process.pid)/status")
        return String(decoding: status, as: UTF8.self).split(separator: "\n").map(String.init)
            .filter { $0.hasPrefix("Cpus_allowed_list") || $0.hasPrefix("SigBlk") }
    }

    @Test("a node that restarts in place keeps its CPU affinity and signal mask")
    func beginAnew() throws {
        var before: [String] = []
        // With as many loops as processors, each loop is pinned to one.
        let loops = ProcessInfo.processInfo.activeProcessorCount
        try suspendThirdNode(["--set", "loops=\(loops)"]) { node, _ in
            before = try traits(of: node)
            unlink(directory.file("ready-third"))
        } check: { node in
            _ = try listeners("third", node)
            #expect(node.output.contains("declared this node dead: restarting"))
            #expect(before.count == 2)
            #expect(try traits(of: node) == before)
            #expect(node.terminate() == 0)
        }
    }

    @Test("a stopping node does not restart when the cluster declares it dead")
    func endForGood() throws {
        var clients: [BlockingSocket] = []
        let slowly = ["shutdown.disconnectRate=1", "shutdown.drainTimeout=1h"]
        try suspendThirdNode(slowly.flatMap { ["--set", $0] }) { node, addresses in
            let port = try #require(
                addresses["tcp"]?.split(separator: ":").last.flatMap { UInt16($0) })
            // An MQTT 3.1.1 CONNECT without its two-digit client ID.
            let connect: [UInt8] = [0x10, 14, 0, 4, 77, 81, 84, 84, 4, 2, 0, 0, 0, 2]
            for number in 0..<100 as Range<UInt8> {
                let client = BlockingSocket(port: port)
                client.send(connect + [48 + number / 10, 48 + number % 10])
                if case .bytes = client.receive() { clients.append(client) }
            }
            #expect(clients.count == 100)
            node.send(signal: SIGTERM)
            #expect(node.waitForOutput("stopping: "))
        } check: { node in
            #expect(node.waitForExit() == 0)
            #expect(node.output.contains("stopped: the cluster declared"))
        }
        withExtendedLifetime(clients) {}
    }

    @Test("a reload requested while a node waits for its peers is applied once it serves")
    func lateReload() throws {
        let list = ["one", "two"].map { "unix:" + directory.file("links-" + $0) }
        let bootstrap = ["--set", "cluster.nodes=" + list.joined(separator: ",")]
        let one = try serve("one", bootstrap)
        #expect(one.waitForOutput("to bootstrap the cluster"))
        one.send(signal: SIGHUP)
        let two = try serve("two", bootstrap)
        _ = try listeners("one", one)
        #expect(one.waitForOutput("'users, rules and tenants'"))
        withExtendedLifetime(two) {}
    }

    @Test("a node that waits for its peers reports that it is not ready, and why")
    func waits() throws {
        let nodes = ["one", "two"].map { "unix:" + directory.file("links-" + $0) }
        let http = directory.file("http")
        let node = try serve(
            "one",
            [
                "--set", "cluster.nodes=" + nodes.joined(separator: ","), "--set",
                "listeners.http=unix:" + http,
            ])
        var response = ""
        let isAnswered = try Patience.waits {
            let curl = try ChildProcess(
                path: "/usr/bin/curl",
                arguments: ["-s", "--unix-socket", http, "http://localhost/readyz"])
            _ = curl.waitForExit()
            response = curl.output
            return !response.isEmpty
        }
        #expect(isAnswered)
        #expect(response.contains("notReady") && response.contains("starting"), "\(response)")
        #expect(node.terminate() == 0)
    }
}
