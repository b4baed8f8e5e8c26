import Base

/// Steps outside the protocol, for a group whose majority is lost for good. The caller must know
/// that no replica leads or can be elected.
extension RaftNode {
    /// Appends an entry in a new term and declares the whole log committed. As always, entries are
    /// applied once they are on disk.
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

    /// Puts a configuration into force that does not follow from the last one.
    package mutating func replaceConfiguration(by configuration: GroupConfiguration) {
        wake()
        table = table.changed(to: configuration, lastIndex: log.last.index)
        activate(configuration)
    }

    /// It has heard of the term of an imposed entry and does not have that entry yet: the
    /// configurations before it are void, and it must not be elected by one of them.
    var lacksForcedEntry: Bool { term - min(term, log.last.term) >= options.forcedTermLeap }
}
