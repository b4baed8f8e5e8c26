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

    @Test("full disks on peers count only if ranges could lose their quorum")
    func fullDisks() {
        let peerDirectory = PeerDirectory()
        peerDirectory[NodeID(1)] = PeerDirectory.Node()
        var full = PeerDirectory.Node()
        full.isDiskFull = true
        peerDirectory[NodeID(2)] = full
        #expect(peerDirectory.haveFullDisks)
        peerDirectory[NodeID(3)] = PeerDirectory.Node()
        #expect(!peerDirectory.haveFullDisks)
        peerDirectory[NodeID(3)] = full
        #expect(peerDirectory.haveFullDisks)
        full.isAlive = false
        peerDirectory[NodeID(2)] = full
        #expect(peerDirectory.haveFullDisks)
        peerDirectory[NodeID(3)] = full
        #expect(!peerDirectory.haveFullDisks)
    }
}
