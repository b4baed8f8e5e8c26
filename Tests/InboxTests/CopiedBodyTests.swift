import Base
import Inbox
import KV
import Testing

struct CopiedBodyTests {
    @Test("a shared body that is acknowledged while a split copies it does not stay in the store")
    func acknowledgedDuringCopy() throws {
        let left = InboxHarness()
        var clients = [TestClient("anna"), TestClient("bert", token: 2)].sorted {
            InboxKeys.routingKey($0.session)
                .lexicographicallyPrecedes(InboxKeys.routingKey($1.session))
        }
        for at in clients.indices { try clients[at].connect(left) }
        left.insert("shared body", to: clients.map { $0.receiver() })
        let copies = { left.store.values.count { $0.suffix(11) == Array("shared body".utf8) } }
        try #require(copies() == 1)
        left.holdsReads = true
        let right = try left.split(before: clients[1].session)
        clients[0].acknowledge(left, [1])
        clients[1].acknowledge(right, [1])
        left.respondToRead()
        left.settle()
        #expect(copies() == 0)
    }
}
