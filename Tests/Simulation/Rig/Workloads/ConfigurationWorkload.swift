import Base
import Broker
import Policy

private let tenant = WorkloadKind.users.tenant

/// Adds and removes stored users through random nodes during faults, and checks every node's view.
///
/// Batch n adds the users `a-n` and `b-n`, and removes `b-(n-1)`. The checks are:
/// - A node that has become current has every batch that was acknowledged before it started.
/// - At the end all nodes have the same users, including those of every acknowledged batch.
/// - No batch is applied in part or twice.
final class ConfigurationWorkload: Workload {
    private struct Pending {
        var ticket: UInt64
        var worker: Int
        var step: Int
        var restartCount: Int
    }

    /// The request timeout, in steps.
    private static let patience = 4_000
    private static let password = PasswordEntry.sha512(
        salt: [1], hash: [UInt8](repeating: 2, count: 64))

    private let world: World
    private let rig: Rig
    private let admin: RigAdminClient
    private var pending: Pending?
    private var sentCount = 0
    private var acknowledged: [Int] = []
    /// The restart count of each node, and the revision that its process must have once current.
    private var starts: [Int: (restartCount: Int, revision: UInt64)] = [:]
    private var acknowledgedRevision: UInt64 = 0

    init(_ world: World) {
        self.world = world
        rig = world.rig
        admin = world.admin
    }

    var isSettled: Bool { pending == nil }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let step = rig.steps
        checkRestarts(&journal)
        guard let pending else {
            if world.publishes(&random) { send(step, &random, &journal) }
            return
        }
        let response = admin.respond(pending.ticket, by: pending.worker)
        if case .configurationChanged(let outcome)? = response {
            if case .applied(let revision, _) = outcome, revision > acknowledgedRevision {
                acknowledged.append(sentCount)
                acknowledgedRevision = revision
            } else {
                journal.fail("configuration batch \(sentCount) ended as \(outcome)")
            }
        }
        if response != nil || pending.step + Self.patience < step
            || pending.restartCount != rig.restartCount(of: pending.worker)
        {
            self.pending = nil
        }
    }

    private func send(_ step: Int, _ random: inout SeededRandom, _ journal: inout Journal) {
        let worker = random.below(rig.rigWorkers.count)
        guard rig.isServing(worker / rig.options.workers) else { return }
        sentCount += 1
        let users = ["a", "b"].map {
            StoredUser(tenant: tenant, name: "\($0)-\(sentCount)", password: Self.password)
        }
        guard let puts = try? users.map({ try StoredChange.put($0, if: .absent) }) else {
            return journal.fail("the users of batch \(sentCount) are invalid")
        }
        let batch = puts + [.delete(.user("b-\(sentCount - 1)", in: tenant))]
        pending = Pending(
            ticket: admin.post(.changeConfiguration(batch), to: worker), worker: worker, step: step,
            restartCount: rig.restartCount(of: worker))
    }

    private func checkRestarts(_ journal: inout Journal) {
        for node in 0..<rig.options.nodes {
            let restartCount = rig.restartCount(of: node * rig.options.workers)
            if starts[node]?.restartCount != restartCount {
                starts[node] = (restartCount, acknowledgedRevision)
            }
            let store = rig.configuration(of: node)
            guard let owed = starts[node]?.revision, owed > 0, store.isCurrent else { continue }
            if store.snapshot.revision < owed {
                journal.fail("node \(node + 1) is current without configuration revision \(owed)")
            }
            starts[node]?.revision = 0
        }
    }

    func verify(_ journal: inout Journal) {
        let views = (0..<rig.options.nodes).map { node in
            rig.configuration(of: node).snapshot
                .page(of: StoredUser.self, in: .all, limit: .max).items
        }
        for (node, view) in views.enumerated() {
            if !rig.configuration(of: node).isCurrent || view != views[0] {
                journal.fail("node \(node + 1) is not current, or has other users than node 1")
            }
        }
        let revisions = Dictionary(
            uniqueKeysWithValues: views[0].map { ($0.record.name, $0.revision) })
        for number in acknowledged where revisions["a-\(number)"] == nil {
            journal.fail("acknowledged configuration batch \(number) is lost")
        }
        for number in 0...sentCount {
            // A batch that timed out may be applied after the next one, which then deleted nothing.
            let (own, next) = (revisions["a-\(number)"], revisions["a-\(number + 1)"])
            let expected = (next ?? 0) > (own ?? 0) ? nil : own
            if revisions["b-\(number)"] != expected {
                journal.fail("configuration batch \(number) or the next was applied in part")
            }
        }
    }
}
