import Base
import Broker
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("Replica verification in a running cluster")
struct ReplicaVerificationTests {
    private let rig: Rig
    private let range: RangeID

    /// Three nodes, each with the retained message "value" in its state store.
    init() throws {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 1
        options.rangesPerStore = 2
        options.keepsEvents = true
        let rig = Rig(seed: 5, options)
        self.rig = rig
        let publisher = RigClient(rig, "publisher")
        publisher.connect(to: 0)
        #expect(rig.settle([publisher], 20_000) { publisher.isConnected })
        publisher.publish("topic", "value", qos: .atLeastOnce, retain: true)
        _ = rig.settle([publisher], 500) { false }
        for worker in rig.rigWorkers { worker.worker.host.requestCheckpoint() }
        _ = rig.settle([publisher], 200) { false }
        var holder: RangeID?
        rig.rigWorkers[0].worker.host.forEachMachine { descriptor, machine in
            if descriptor.id.store == .retain, machine.size.keys == 1 { holder = descriptor.id }
        }
        range = try #require(holder)
    }

    private var leader: Int? {
        rig.rigWorkers.firstIndex {
            if case .notLeader = $0.worker.host.verificationStatus(of: range) {
                false
            } else {
                true
            }
        }
    }

    private func verify() throws -> VerificationReport {
        #expect(rig.run(20_000) { leader != nil })
        let worker = try #require(leader)
        let began = RigAdminClient(rig).ask(.verifyRange(range, begins: true), worker: worker)
        guard case .verification(.running)? = began else {
            throw Failure(description: "\(String(describing: began))")
        }
        var result: VerificationReport?
        _ = rig.run(20_000) {
            let status = rig.rigWorkers[worker].worker.host.verificationStatus(of: range)
            if case .finished(let report) = status { result = report }
            return result != nil
        }
        _ = rig.run(3_000) { false }
        return try #require(result)
    }

    private struct Failure: Error, CustomStringConvertible { let description: String }

    private var events: [VerificationEvent] {
        rig.events.compactMap {
            if case .node(.verification(let event)) = $0.event { event } else { nil }
        }
    }

    @Test("[event replicaDiverged] a replica that differs is rebuilt", arguments: [true, false])
    func repair(isLeader: Bool) throws {
        #expect(try verify().outcome == .consistent)
        let victim = (try #require(leader) + (isLeader ? 0 : 1)) % 3
        #expect(rig.corruptRows(endingWith: "value", ofWorker: victim))
        let report = try verify()
        let node = UInt64(victim + 1)
        #expect(report.outcome == .repairing && report.faulty.map(\.node.rawValue) == [node])
        let index = Int(report.logIndex)
        #expect(events == [.diverged(range: range.name, node: node, logIndex: index)])
        let after = try verify()
        #expect(after.outcome == .consistent && after.replicas.count(where: \.isVoter) == 3)
        let subscriber = RigClient(rig, "subscriber")
        subscriber.connect(to: victim)
        #expect(rig.settle([subscriber], 20_000) { subscriber.isConnected })
        _ = subscriber.subscribe(["topic"])
        #expect(rig.settle([subscriber], 20_000) { !subscriber.received.isEmpty })
        #expect(subscriber.received.map(\.payload) == ["value"])
    }

    @Test("[event rangeUnresolved] without a majority, no replica is changed")
    func noMajority() throws {
        let first = try #require(leader)
        rig.kill((first + 2) % 3, losesPower: false)
        _ = rig.run(5_000) { false }
        #expect(rig.corruptRows(endingWith: "value", ofWorker: (first + 1) % 3))
        let report = try verify()
        #expect(report.outcome == .unresolved && report.faulty.count == 2)
        #expect(
            events == [.unresolved(range: range.name, nodes: report.faulty.map(\.node.rawValue))])
        #expect(try verify().faulty.map(\.node) == report.faulty.map(\.node))
    }

    @Test("[event replicaDamaged] a damaged replica is reported with its node")
    func damaged() {
        let worker = rig.rigWorkers[0].worker
        let replicas = (1...3).map { number in
            VerificationReport.Replica(
                node: NodeID(number), id: number, isVoter: true,
                result: number == 3 ? .damaged : .checksum(7, rows: 1))
        }
        let report = VerificationReport(
            range: range, startedAt: .zero, logIndex: 9, replicas: replicas
        ) { _ in true }
        VerificationMessage.report(report).send(to: worker.address, worker.sendBuffer)
        #expect(rig.run(100) { !events.isEmpty })
        #expect(events == [.damaged(range: range.name, node: 3)])
    }
}
