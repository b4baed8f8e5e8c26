import Base
import Raft

/// Benchmarks of Raft alone: three replicas of one group, with direct message passing and in-memory
/// storage.
enum RaftScenarios {
    static let all: [Scenario] = [
        Scenario(
            name: "raft-propose",
            what: "one entry of 200 bytes until three replicas have applied it",
            count: 2_000, run: { propose($0) }),
        Scenario(
            name: "raft-heartbeat", what: "one heartbeat to two followers, and their responses",
            count: 5_000, run: { heartbeat($0) }),
    ]

    private static func propose(_ count: Int) -> UInt64 {
        let group = BenchGroup()
        let payload = [UInt8](repeating: 7, count: 200)
        for _ in 0..<count {
            _ = group.replicas[0].node.propose(payload)
            group.settle()
        }
        return group.replicas.reduce(0) { $0 + $1.node.appliedIndex }
    }

    private static func heartbeat(_ count: Int) -> UInt64 {
        let group = BenchGroup()
        for _ in 0..<count {
            group.replicas[0].node.tick(campaignDelay: 0)
            group.settle()
        }
        return group.replicas.reduce(0) { $0 + $1.node.term }
    }
}

private final class BenchReplica {
    var node: RaftNode
    let log = MemoryLog()

    init(_ options: RaftOptions, from start: RaftSnapshot) {
        log.install(start)
        node = RaftNode(options, reading: log)
    }

    func compact() {
        guard log.lastIndex > log.base.index + 64 else { return }
        let index = node.appliedIndex
        if index > log.base.index { try? log.compact(upTo: index) }
    }
}

/// A Raft group whose storage completes immediately. Replica 1 is the leader.
private final class BenchGroup {
    var replicas: [BenchReplica] = []
    private var ready = Ready()

    init() {
        let start = RaftSnapshot(
            last: EntryID(term: 1, index: 1),
            configuration: GroupConfiguration(voters: (1...3).map(ReplicaID.init)))
        for number in 1...3 {
            var options = RaftOptions(id: ReplicaID(UInt64(number)))
            options.applied = 1
            options.hasAsynchronousStorage = true
            options.electionTicks = 1_000_000
            replicas.append(BenchReplica(options, from: start))
        }
        replicas[0].node.campaign()
        settle()
    }

    func settle() {
        var isDone = false
        while !isDone {
            isDone = true
            for replica in replicas where replica.node.hasReady {
                isDone = false
                replica.node.takeReady(into: &ready)
                for message in ready.messages { carry(message, from: replica) }
            }
        }
    }

    private func carry(_ message: RaftMessage, from replica: BenchReplica) {
        guard message.to.isLocalThread else {
            replicas[Int(message.to.rawValue) - 1].node.receive(message)
            return
        }
        guard let work = message.work else { return }
        if message.to == .appendThread {
            if let state = work.hardState { replica.log.save(state) }
            replica.log.append(message.entries)
            replica.compact()
        }
        for response in work.responses {
            if response.to == replica.node.id {
                replica.node.complete(response)
            } else {
                replicas[Int(response.to.rawValue) - 1].node.receive(response)
            }
        }
    }
}
