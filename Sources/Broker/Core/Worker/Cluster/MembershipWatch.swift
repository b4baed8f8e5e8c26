import Base
import KV
import Policy

/// Turns successive versions of the node registry into events for operators.
///
/// The registry does not say why an epoch ended. A node that shuts down announces that by gossip,
/// and any other end is a failure. Owned by the first worker. Holds one entry per node of the
/// registry. Invariant: each change is returned once.
package struct MembershipWatch {
    /// Nil until the first review, which reports nothing: it shows the past.
    private var known: [NodeID: NodeRegistry.Node]?
    /// The last epoch of each node whose shutdown has been reported.
    private var reportedStops: [NodeID: LivenessEpoch] = [:]
    /// The first epoch of each node that this process had a link to.
    private var firstContacts: [NodeID: LivenessEpoch] = [:]

    package init() {}

    package mutating func recordLink(to node: NodeID, _ epoch: LivenessEpoch) {
        if firstContacts[node] == nil { firstContacts[node] = epoch }
    }

    /// Returns what has changed since the last call. `announcedStop` gives the last epoch in which
    /// a node announced its shutdown.
    package mutating func review(
        _ nodes: [NodeID: NodeRegistry.Node], announcedStop: (NodeID) -> LivenessEpoch?
    ) -> [ClusterEvent] {
        defer { known = nodes }
        guard let known else { return [] }
        for node in known.keys where nodes[node] == nil {
            reportedStops[node] = nil
            firstContacts[node] = nil
        }
        var events: [ClusterEvent] = []
        for (node, new) in nodes.sorted(by: { $0.key < $1.key }) {
            var old = known[node] ?? NodeRegistry.Node()
            if old.role == .front, new.standing == .gone || new.ticket != old.ticket {
                events += reviewEnd(ofFront: node, old, announcedStop(node))
                old = NodeRegistry.Node()
                if new.standing == .gone { continue }
            }
            if new.role == .front, new.isOver { continue }
            guard old.standing != .gone else { continue }
            let member = ClusterEvent.Member(node, new)
            // A node registers its name as soon as it takes part.
            if old.name.isEmpty, !new.name.isEmpty { events.append(.joined(member)) }
            if new.standing == .gone {
                let hasLeft = old.standing == .left || old.isLeaving && !old.isOver
                events.append(hasLeft ? .left(member) : .evicted(member))
                continue
            }
            events += reviewEpochs(of: node, old, new, announcedStop(node))
            if new.isDrained != old.isDrained {
                events.append(new.isDrained ? .drained(member) : .undrained(member))
            }
            if new.isLeaving, !old.isLeaving { events.append(.leaving(member)) }
        }
        return events
    }

    /// A front node leaves with the end of its epoch. Its ID may already belong to the next one.
    private mutating func reviewEnd(
        ofFront node: NodeID, _ old: NodeRegistry.Node, _ announcedStop: LivenessEpoch?
    ) -> [ClusterEvent] {
        guard !old.isOver else { return [] }
        var ended = old
        ended.isOver = true
        return reviewEpochs(of: node, old, ended, announcedStop) + [.left(.init(node, old))]
    }

    private mutating func reviewEpochs(
        of node: NodeID, _ old: NodeRegistry.Node, _ new: NodeRegistry.Node,
        _ announcedStop: LivenessEpoch?
    ) -> [ClusterEvent] {
        var events: [ClusterEvent] = []
        let member = ClusterEvent.Member(node, new)
        // A node that has left stops by itself, and is reported when it is gone.
        if !old.isOver, new.standing != .left, reportedStops[node] != old.epoch {
            let hadLink = firstContacts[node].map { $0 <= old.epoch } ?? false
            let previous = ClusterEvent.Member(node, old)
            if announcedStop == old.epoch {
                reportedStops[node] = old.epoch
                events.append(.stopping(previous))
            } else if new.isOver {
                events.append(.down(previous, hadLink ? .silent : .absent))
            } else if new.epoch > old.epoch, hadLink {
                // Without a link, all nodes may have been stopped together in an orderly way.
                events.append(.down(previous, .restarted))
            }
        }
        if !new.isOver, new.epoch > old.epoch, old.epoch.rawValue > 0, new.role != .front {
            events.append(.back(member))
        }
        return events
    }
}

extension ClusterEvent.Member {
    init(_ node: NodeID, _ entry: NodeRegistry.Node) {
        self.init(id: node.rawValue, name: entry.name, address: entry.address?.description ?? "")
    }
}
