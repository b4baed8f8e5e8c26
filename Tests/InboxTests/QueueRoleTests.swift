import Inbox
import MQTT
import Testing

@Suite("Queue roles")
struct QueueRoleTests {
    static let table: [(String, QueueRole)] = [
        ("", .client),
        ("pump-7", .client),
        ("$sink/a/1/01-00", .client),
        ("a\0$sink/", .client),
        ("\0", .group),
        ("\0$share/g/a", .group),
        ("\0$oshare/g/a", .group),
        ("\0$sink", .group),
        ("\0$streams/a", .group),
        ("\0$sink/", .sink),
        ("\0$sink/a/1/dead", .sink),
        ("\0$sink/a/1/each*", .tenantSink),
        ("\0$share/g/*", .group),
        ("\0$stream/a/1/99/01-00", .stream),
        ("\0\0delayed-15", .delayed),
        ("\0\0", .apiPublisher),
        ("\0\0delayed", .apiPublisher),
        ("\0\0api-3", .apiPublisher),
    ]

    @Test("the prefix of a client ID decides its role", arguments: table)
    func prefixDecides(id: String, role: QueueRole) {
        #expect(QueueRole(id.utf8) == role)
        #expect(QueueRole(Array("x\(id)".utf8).dropFirst()) == role)
    }

    @Test("an ID that is made for a role has that role", arguments: QueueRole.allCases)
    func roundTrip(role: QueueRole) {
        #expect(QueueRole(role.clientID("name".utf8)) == role)
    }

    @Test("generated IDs keep their stored bytes")
    func storedBytes() {
        let stream = StreamLayout(name: "a", number: 1, keyLevel: nil, partitions: 1)
        let group = InboxKeys.groupID(share: "$share", group: [0x67], filter: [0x61])
        #expect(group == Array("\0$share/g/a".utf8))
        #expect(stream.origin == Array("\0$stream/a/1/99".utf8))
        #expect(SinkQueueID.origin(name: "a", number: 1) == Array("\0$sink/a/1".utf8))
        #expect(DelayedShards.name(3, of: []).clientID == Array("\0\0delayed-3".utf8))
        #expect(InboxKeys.publisherID([0x61]) == [0, 0, 0x61])
    }

    @Test("the decisions that replicas apply are those of earlier releases")
    func replicatedDecisions() {
        #expect(roles(\.isClient) == [.client])
        #expect(roles(\.hasWills) == [.client])
        #expect(roles(\.holdsDelayedMessages) == [.delayed])
        #expect(roles(\.livesWithTenant) == [.tenantSink])
        #expect(roles(\.hasLog) == [.stream])
        #expect(roles(\.acceptsConnectorAttach) == [.sink, .tenantSink, .stream])
        #expect(roles(\.acceptsGroupJoin) == [.group, .sink, .stream])
        #expect(roles(\.acceptsOutboxPublish) == [.delayed, .apiPublisher])
        #expect(roles(\.hasOwnLimits) == [.sink, .tenantSink, .stream])
        #expect(roles(\.delaysOnlyWhenFull) == [.sink, .tenantSink, .stream])
        #expect(roles(\.isHiddenFromSessions) == [.sink, .tenantSink, .stream])
        #expect(
            roles(\.countsAsStoredSession) == [.client, .group, .sink, .delayed, .apiPublisher])
    }

    private func roles(_ decision: KeyPath<QueueRole, Bool>) -> [QueueRole] {
        QueueRole.allCases.filter { $0[keyPath: decision] }
    }
}
