import Base
import Cluster
import TestKit
import Testing

/// A cluster is bootstrapped once, after all initial members have agreed.
struct BootstrapTests {
    /// A node and its disk, which persists the bootstrap stage.
    private struct InitialMember {
        var disk = BootstrapStage.willing
        var machine: BootstrapMachine?
        var isRefused = false
    }

    private static let ids = (1...3).map { NodeID($0) }

    private static func start(_ initialMember: inout InitialMember, _ id: NodeID) {
        initialMember.machine = BootstrapMachine(
            stage: initialMember.disk, others: ids.filter { $0 != id })
    }

    /// Carries out the machine's next step.
    private static func advance(_ initialMember: inout InitialMember) {
        switch initialMember.machine?.next {
        case .consent:
            initialMember.disk = .consented
            initialMember.machine?.consent()
        case .begin: initialMember.disk = .bootstrapped
        case .refuse: initialMember.isRefused = true
        case .wait, nil: break
        }
    }

    @Test(
        "despite losses and restarts all nodes bootstrap, and only after all have agreed",
        arguments: Seed.series(20))
    func begins(seed: Seed) {
        var random = SeededRandom(seed: seed.value)
        var initialMembers = Dictionary(
            uniqueKeysWithValues: Self.ids.map { ($0, InitialMember()) })
        for id in Self.ids { Self.start(&initialMembers[id]!, id) }
        for _ in 0..<2_000 {
            let from = Self.ids[random.below(3)]
            let to = Self.ids[random.below(3)]
            if random.chance(percent: 5) { Self.start(&initialMembers[from]!, from) }
            // A node that is already serving reports the bootstrapped stage.
            if from != to, !random.chance(percent: 30) {
                let said = initialMembers[from]!.disk
                initialMembers[to]!.machine?.hear(from, said)
            }
            Self.advance(&initialMembers[to]!)
            if initialMembers.values.contains(where: { $0.disk == .bootstrapped }) {
                #expect(initialMembers.values.allSatisfy { $0.disk >= .consented })
            }
        }
        #expect(initialMembers.values.allSatisfy { $0.disk == .bootstrapped && !$0.isRefused })
    }

    @Test("a node with an empty disk is rejected by a cluster that is already bootstrapped")
    func lostDisk() {
        var machine = BootstrapMachine(stage: .willing, others: [NodeID(2), NodeID(3)])
        machine.hear(NodeID(2), .consented)
        #expect(machine.next == .wait)
        #expect(machine.missing == [NodeID(3)])
        machine.hear(NodeID(3), .bootstrapped)
        #expect(machine.next == .refuse)
    }

    @Test("a node that has agreed starts once another has bootstrapped, even if a third is down")
    func lateInitialMember() {
        var machine = BootstrapMachine(stage: .consented, others: [NodeID(2), NodeID(3)])
        machine.hear(NodeID(2), .consented)
        #expect(machine.next == .wait)
        machine.hear(NodeID(2), .bootstrapped)
        #expect(machine.next == .begin)
    }

    @Test("a bootstrap status has the documented encoding")
    func format() {
        let frame = BootstrapStatus.frame(.consented, kind: 61)
        #expect(frame == [0, 0, 0, 3, 61, 1, 2])
        let stage = frame.withUnsafeBytes { BootstrapStatus.stage(in: $0, kind: 61) }
        #expect(stage == .consented)
        let other = [UInt8](repeating: 9, count: 7).withUnsafeBytes {
            BootstrapStatus.stage(in: $0, kind: 61)
        }
        #expect(other == nil)
    }
}
