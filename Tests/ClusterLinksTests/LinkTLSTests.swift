import Base
import Cluster
import EventLoops
import TestKit
import Testing

@Suite("Encrypted links")
struct LinkTLSTests {
    private func key(_ byte: UInt8) -> [UInt8] { Array(repeating: byte, count: 32) }

    /// Whether blocks of every size are delivered from each node to the other.
    private func exchangesBlocks(_ rig: LinkRig) -> Bool {
        rig.meet()
        let sizes = [1, 2000, 200_000]
        for (index, node) in rig.nodes.enumerated() {
            for size in sizes {
                let block = [UInt8](repeating: UInt8(index), count: size)
                let result = node.handlers[0].send(block, to: rig.nodes[1 - index].address(1))
                #expect(result == .taken)
            }
        }
        let isDone = rig.run {
            rig.nodes.allSatisfy { $0.handlers[1].blocks.map(\.bytes.count) == sizes }
        }
        #expect(isDone, "\(rig.nodes.flatMap(\.handlers).map(\.events))")
        return isDone
    }

    @Test("nodes that share a key can communicate", arguments: PollerKind.backends)
    func sharedKey(poller: PollerKind) throws {
        let keys = try (0..<2).map { _ in try LinkTLS(clusterKeys: [key(1)]) }
        let rig = try LinkRig(poller, tls: keys)
        #expect(exchangesBlocks(rig))
        #expect(rig.nodes[0].loops.allSatisfy { $0.tlsCounters.failed == 0 })
        #expect(rig.nodes[0].loops.contains { $0.tlsCounters.handshakes > 0 })
    }

    @Test("a key can be rotated one node at a time")
    func rotation() throws {
        let rig = try LinkRig(
            .epoll,
            tls: [LinkTLS(clusterKeys: [key(1), key(2)]), LinkTLS(clusterKeys: [key(2), key(1)])])
        #expect(exchangesBlocks(rig))
    }

    @Test("removing a key closes the links of a node that still uses it")
    func retirement() throws {
        let keyring = try ClusterKeyring(secrets: [key(2), key(1)])
        let rig = try LinkRig(.epoll, tls: [keyring.tls, LinkTLS(clusterKeys: [key(1), key(2)])]) {
            $0.heartbeatInterval = .milliseconds(20)
        }
        #expect(exchangesBlocks(rig))
        keyring.replace(with: try ClusterKeyring(secrets: [key(2)]))
        let outdated = rig.nodes[1].handlers
        #expect(rig.run { outdated.allSatisfy { !$0.links.isReachable(rig.nodes[0].id) } })
        #expect(rig.run { rig.nodes[0].loops.contains { $0.tlsCounters.failed > 0 } })
    }

    @Test(
        "a node with a different key or no key cannot open a link", arguments: PollerKind.backends)
    func strangers(poller: PollerKind) throws {
        let good = try LinkTLS(clusterKeys: [key(1)])
        for other in [try LinkTLS(clusterKeys: [key(2)]), nil] {
            let rig = try LinkRig(poller, tls: [good, other]) {
                $0.handshakeTime = .milliseconds(100)
                $0.connectTime = .milliseconds(100)
            }
            rig.meet()
            let handlers = rig.nodes.flatMap(\.handlers)
            for handler in handlers {
                for node in rig.nodes { _ = handler.send([1], to: node.address(0)) }
            }
            #expect(rig.run { handlers.allSatisfy { !$0.events.isEmpty } })
            rig.run(turns: 5000) { false }
            #expect(handlers.allSatisfy { $0.blocks.isEmpty })
            for event in handlers.flatMap(\.events) {
                if case .reachable = event { Issue.record("\(event)") }
            }
        }
        #expect(throws: TLSError.self) { try LinkTLS(clusterKeys: [[1, 2, 3]]) }
        #expect(throws: TLSError.self) { try LinkTLS(clusterKeys: []) }
    }

    @Test(
        "random bytes sent to a TLS port leak no connection or session", arguments: Seed.series(3))
    func randomBytes(seed: Seed) throws {
        let rig = try LinkRig(.epoll, nodes: 1, tls: [LinkTLS(clusterKeys: [key(1)])])
        var random = seed.random()
        for _ in 0..<100 {
            let client = LoopbackClient(port: rig.nodes[0].port)
            let start: [UInt8] = random.chance(percent: 50) ? [22, 3, 1, 2, 0, 1] : []
            let rest = (0..<random.below(2000)).map { _ in UInt8(truncatingIfNeeded: random.next())
            }
            client.send(start + rest)
            rig.run(turns: random.below(10)) { false }
            client.reset()
        }
        #expect(rig.run { rig.nodes[0].loops.allSatisfy { $0.connectionCount == 0 } })
        #expect(rig.nodes[0].loops.allSatisfy { $0.tlsCounters.sessions == 0 })
    }

    @Test(
        "nodes with certificates can communicate, and a node without one is rejected",
        arguments: PollerKind.backends)
    func certificates(poller: PollerKind) throws {
        let directory = try TemporaryDirectory("links")
        // All nodes use one self-signed certificate.
        let made = try ChildProcess(
            path: "/usr/bin/env",
            arguments: [
                "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                "-nodes",
                "-keyout", directory.file("node.key"), "-out", directory.file("node.pem"), "-days",
                "9", "-subj", "/CN=nodes", "-addext", "subjectAltName=DNS:nodes.example",
            ])
        #expect(made.waitForExit() == 0, "\(made.output)")
        let files = TLSCertificateFiles(
            chain: directory.file("node.pem"), key: directory.file("node.key"))
        var accepting = TLSServerOptions(certificates: [files], protocols: [])
        accepting.clientCertificates = .required
        accepting.clientAuthorities = files.chain
        var opening = TLSClientOptions(authorities: files.chain)
        opening.certificate = files
        func tls(_ opening: TLSClientOptions) throws -> LinkTLS {
            LinkTLS(
                accepting: TLSContextStore(
                    try .server(accepting, ticketKeys: TLSTicketKeys())),
                opening: TLSContextStore(try .client(opening)), serverName: "nodes.example")
        }
        #expect(exchangesBlocks(try LinkRig(poller, tls: [tls(opening), tls(opening)])))
        opening.certificate = nil
        let rig = try LinkRig(poller, tls: [tls(opening), tls(opening)])
        rig.meet()
        let handler = rig.nodes[0].handlers[0]
        _ = handler.send([1], to: rig.nodes[1].address(0))
        #expect(rig.run { !handler.events.isEmpty })
        rig.run(turns: 5000) { false }
        #expect(rig.nodes[1].handlers.allSatisfy { $0.blocks.isEmpty })
    }
}
