import Base
import Inbox
import KV
import NodeAPI
import Policy
import Queues
import Simulation
import Testing

@Suite("Queues follow their definitions")
struct ReconcilerTests {
    private let cluster: QueueStage
    private let group = StoredGroup("g", in: .standard, filter: "a")

    init() throws { cluster = try QueueStage() }

    private func stream(_ topic: String = "a") -> StoredStream {
        var stream = StoredStream("s", in: .standard, number: 1, topics: [topic])
        stream.partitions = 2
        return stream
    }

    private func sink(_ topic: String = "a") -> StoredConnector {
        StoredConnector(
            .sink, name: "s", tenant: .standard, number: 1, partitions: 1,
            definition: Array(#"{"topics": ["\#(topic)"], "custom": {"name": "c"}}"#.utf8))
    }

    private func filters(_ record: some ManagedDefinition, queue index: Int = 0) -> [String] {
        let queue = record.managedQueues[index]
        let page = SubscriptionsResponse.decode(
            cluster.query(queue, .subscriptions(queue.inboxName, skip: 0)))
        return page?.subscriptions.map { String(decoding: $0.filter, as: UTF8.self) } ?? []
    }

    private var isDeclared: Bool {
        var command = AuditCommand(.routine)
        while !command.isAtEnd,
            let page = cluster.ask(.repair(.audit(command))).bytes.flatMap(AuditPage.decode)
        {
            if page.queues.contains(where: { $0.name == group.queue.inboxName }) { return true }
            command = page.next
        }
        return false
    }

    private func reader(_ stored: StoredDefinition, epoch: UInt64 = 1) -> Reconciler {
        Reconciler(stored, reader: (0, OwnerEpoch(epoch)))
    }

    @Test("a stream and a group are created, left alone and deleted")
    func lifeCycle() throws {
        for record: any ManagedDefinition in [stream(), group] {
            let stored = try cluster.store(record)
            #expect(cluster.trace(Reconciler(stored)) == "confirm change pause done")
            #expect(cluster.trace(Reconciler(stored)) == "done")
            #expect(filters(stream()) == ["a"] || isDeclared)
            let tombstone = try cluster.store(record.tombstone)
            #expect(cluster.trace(Reconciler(tombstone)) == "confirm change pause store pause done")
            #expect(
                filters(stream()) == [] && !isDeclared && cluster.configuration.definitions.isEmpty)
        }
    }

    @Test("only its current reader changes a sink's queue, and adds filters before it drops any")
    func sinkFilters() throws {
        cluster.attach(sink().queues[0], as: 2)
        let first = try cluster.store(sink())
        #expect(cluster.trace(Reconciler(first), steps: 2) == "pause pause")
        #expect(cluster.trace(reader(first), steps: 2) == "pause pause")
        #expect(cluster.trace(reader(first, epoch: 2)) == "confirm add pause done")
        let second = try cluster.store(sink("b"))
        #expect(
            cluster.trace(reader(second, epoch: 2)) == "confirm add pause confirm drop pause done")
        #expect(filters(sink()) == ["b"])
        #expect(cluster.trace(Reconciler(cleaningUpAfter: sink())) == "change pause done")
        #expect(filters(sink()) == [])
    }

    @Test("a node with an outdated definition changes nothing")
    func outdated() throws {
        let old = try cluster.store(stream())
        let view = cluster.configuration
        try cluster.store(stream("b"))
        #expect(cluster.trace(Reconciler(old), outdated: view) == "confirm pause done")
        #expect(cluster.trace(Reconciler(old)) == "done")
        #expect(filters(stream()) == [])
    }

    @Test("a silent range delays only its own queue, and keeps the tombstone")
    func silentRange() throws {
        let silent = stream().managedQueues[1]
        let stored = try cluster.store(stream())
        #expect(
            cluster.trace(Reconciler(stored), steps: 4, silent: silent)
                == "confirm change pause pause")
        #expect(filters(stream()) == ["a"])
        cluster.trace(Reconciler(try cluster.store(stream().tombstone)), steps: 6, silent: silent)
        #expect(filters(stream()) == [] && cluster.configuration.definitions.count == 1)
    }

    @Test("an audit deletes exactly the queues whose definitions are gone")
    func orphans() throws {
        let empty = cluster.configuration
        cluster.attach(sink().queues[0], as: 1)
        cluster.trace(reader(try cluster.store(sink())))
        cluster.trace(Reconciler(try cluster.store(stream())))
        cluster.trace(Reconciler(try cluster.store(group)))
        let audit = QueueAudit(.routine, wallTime: .zero)
        #expect(cluster.trace(audit, outdated: empty) == "confirm pause done")
        _ = cluster.ask(
            .changeConfiguration(
                [sink().key, stream().key, group.key].map { .delete($0, if: .always) }))
        #expect(cluster.trace(audit) == "confirm change done")
        #expect(filters(sink()) == [] && filters(stream()) == [] && !isDeclared)
    }

    @Test("after a restore, a queue that is newer than its definition follows that again")
    func newerQueue() throws {
        let stored = try cluster.store(stream())
        let lost = stream("b").command(for: 0, nil, revision: 99)
        _ = cluster.ask(.connector(.init(stream().managedQueues[0], .command(lost.encoded))))
        let withdrawal = group.tombstone.command(revision: 99)
        _ = cluster.ask(.connector(.init(group.queue, .command(withdrawal.encoded))))
        cluster.trace(QueueAudit(.afterRestore, wallTime: .zero))
        cluster.trace(Reconciler(stored))
        cluster.trace(Reconciler(try cluster.store(group)))
        #expect(filters(stream()) == ["a"] && isDeclared)
    }

    @Test("after a restore, the deletion of a stream that has lost its tombstone is completed")
    func lostTombstone() throws {
        cluster.trace(Reconciler(try cluster.store(stream().tombstone)))
        try cluster.store(stream())
        cluster.trace(QueueAudit(.afterRestore, wallTime: .zero))
        #expect(cluster.configuration.definitions.map { $0.record.isDeleted } == [true])
    }
}
