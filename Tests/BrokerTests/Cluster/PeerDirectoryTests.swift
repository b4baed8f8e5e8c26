import Base
import NodeAPI
import Testing

struct PeerDirectoryTests {
    @Test("clients are redirected evenly to live peers that advertise a client address")
    func servers() {
        let peerDirectory = PeerDirectory()
        for (id, clients) in [(1, 5), (2, 9), (3, 0), (4, 7), (5, 1), (6, 2)] as [(UInt64, UInt32)]
        {
            var node = PeerDirectory.Node(clientAddress: id == 6 ? "" : "node-\(id)")
            node.clients = clients
            node.isAlive = id != 5
            peerDirectory[NodeID(id)] = node
        }
        let servers = peerDirectory.servers(besides: NodeID(3))
        #expect(servers == ["node-1", "node-4", "node-2"])
        #expect(PeerDirectory.reference(servers, client: 0) == "node-1 node-4 node-2")
        #expect(PeerDirectory.reference(servers, client: 4) == "node-4 node-2 node-1")
        #expect(PeerDirectory.reference(["only"], client: 7) == "only")
    }

    /// Each letter is a node, from this one on: `r` has room, `f` is full, and `d` is dead.
    private static func directory(_ nodes: String, voters: [[UInt64]]) -> PeerDirectory {
        let directory = PeerDirectory()
        for (position, state) in nodes.enumerated() {
            var node = PeerDirectory.Node()
            node.isAlive = state != "d"
            node.isDiskFull = state == "f"
            node.storage = PeerDirectory.Storage(budget: 100, free: node.isDiskFull ? 0 : 50)
            directory[NodeID(UInt64(position + 1))] = node
        }
        directory.follow(voters: voters.map { $0.map { NodeID($0) } }, on: NodeID(1))
        return directory
    }

    @Test(
        "full disks count only if a range has no quorum without them",
        arguments: [
            ("f", true), ("rf", true), ("rfr", false), ("frr", false), ("rff", true), ("frd", true),
            ("rdd", false), ("rrrfd", false), ("ffrrr", false), ("rrffd", true),
        ])
    func fullDisks(nodes: String, isNeeded: Bool) {
        let directory = Self.directory(nodes, voters: [Array(1...UInt64(nodes.count))])
        #expect(directory.needsFullDisk(isOwnFull: nodes.first == "f") == isNeeded)
    }

    @Test("two full disks stop the queues only if they are the majority of one range")
    func ranges() {
        let apart = Self.directory("ffrrr", voters: [[1, 3, 4], [2, 4, 5], [1, 2, 3, 4, 5]])
        #expect(!apart.needsFullDisk(isOwnFull: true) && apart.storage?.free == 50)
        let together = Self.directory("ffrrr", voters: [[1, 2, 3], [3, 4, 5]])
        #expect(together.needsFullDisk(isOwnFull: true) && together.storage?.free == 0)
    }
}
