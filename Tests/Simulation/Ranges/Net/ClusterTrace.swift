import Base
import KV

/// Traces the state changes of every replica, step by step, for debugging a failed run.
struct ClusterTrace {
    private struct Entry: Equatable {
        var bounds: KeyBounds
        var members: GroupMembers
        var isLeading: Bool
    }

    private struct Replica: Hashable {
        var node: NodeID
        var range: RangeID
    }

    private var known: [Replica: Entry] = [:]
    private let write: (String) -> Void

    init(write: @escaping (String) -> Void) { self.write = write }

    func note(_ step: Int, _ what: String) { write("\(step) \(what)") }

    /// Writes a line for each replica that changed since the last call.
    mutating func look(at net: ClusterNet) {
        var found: [Replica: Entry] = [:]
        for node in net.alive {
            for worker in node.process?.workers ?? [] {
                for state in worker.host.states {
                    let entry = Entry(
                        bounds: state.descriptor.bounds, members: state.members,
                        isLeading: state.descriptor.leader == worker.address)
                    let replica = Replica(node: node.id, range: state.descriptor.id)
                    found[replica] = entry
                    guard known[replica] != entry else { continue }
                    note(
                        net.step,
                        "node \(node.id.rawValue) range \(Self.name(replica.range)) at "
                            + "\(state.logIndex)\(entry.isLeading ? " leads" : ""), "
                            + "\(entry.members.configuration) on "
                            + "\(entry.members.nodes.map(\.node.rawValue)), "
                            + "\(Self.text(entry.bounds))")
                }
            }
        }
        // Sort, so that the same seed produces the same trace.
        let gone = known.keys.filter { found[$0] == nil }
        for replica in gone.sorted(by: { ($0.node, $0.range) < ($1.node, $1.range) }) {
            note(net.step, "node \(replica.node.rawValue) range \(Self.name(replica.range)) gone")
        }
        known = found
    }

    /// The last four digits of the ID are enough to distinguish ranges.
    private static func name(_ range: RangeID) -> String { "\(range.number % 10_000)" }

    private static func text(_ bounds: KeyBounds) -> String {
        let ends = [bounds.start, bounds.end ?? []].map { key in
            key.prefix(3).map { String($0, radix: 16) }.joined(separator: ".")
        }
        return "[\(ends[0])..<\(ends[1])]"
    }
}
