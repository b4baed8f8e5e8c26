import Base

/// Unsafe recovery operations outside the Raft protocol, for a group that has permanently lost its
/// quorum. The caller must know that no replica is leader or can be elected.
extension RaftNode {
    /// Forces a configuration change: appends its entry in a new term and declares the whole log
    /// committed. As usual, entries are applied once they are on disk.
    package mutating func force(_ change: ConfigurationChange, term newTerm: UInt64) {
        invariant(newTerm > term, "\(id): forced term \(newTerm) must exceed term \(term)")
        becomeFollower(term: newTerm, leader: .none)
        log.append([
            RaftEntry(
                term: term, index: log.last.index + 1, kind: .configurationChange,
                payload: change.payload)
        ])
        log.commit(upTo: log.last.index)
    }

    /// Activates a configuration that is not derived from the previous one.
    package mutating func replaceConfiguration(by configuration: GroupConfiguration) {
        wake()
        table = table.changed(to: configuration, lastIndex: log.last.index)
        activate(configuration)
    }

    /// True if this replica has seen the term of a forced entry but does not have that entry yet.
    /// All earlier configurations are then invalid, and the replica must not be elected under one
    /// of them.
    var lacksForcedEntry: Bool { term - min(term, log.last.term) >= options.forcedTermLeap }
}
