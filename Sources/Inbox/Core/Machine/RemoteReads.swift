import Base

/// Lets the sessions of another node take turns at reading large messages.
///
/// Such a read waits until its node has fetched the earlier messages. A slow node must not use up
/// the range's open reads meanwhile, so its further sessions wait here.
///
/// Owned by an `InboxMachine`. A connection waits at most once. Invariant: sessions wait only for
/// a node that has `openMax` reads, and the end of each read resumes them.
struct RemoteReads {
    /// Enough to keep a quick link busy while the next messages are read.
    private static var openMax: Int { 4 }

    private var nodes: [NodeID: (openCount: Int, waiting: [SessionParts])] = [:]

    func hasRoom(for node: NodeID) -> Bool { nodes[node]?.openCount ?? 0 < Self.openMax }

    mutating func begin(for node: NodeID) { nodes[node, default: (0, [])].openCount += 1 }

    mutating func wait(_ parts: SessionParts, for node: NodeID) {
        nodes[node]?.waiting.append(parts)
    }

    /// `next` must follow until it returns nil.
    mutating func end(for node: NodeID) { nodes[node]?.openCount -= 1 }

    /// Removes and returns the record that has waited longest, if it may read now.
    mutating func next(for node: NodeID) -> SessionParts? {
        guard hasRoom(for: node) else { return nil }
        if nodes[node]?.waiting.isEmpty == false { return nodes[node]?.waiting.removeFirst() }
        if nodes[node]?.openCount == 0 { nodes[node] = nil }
        return nil
    }
}
