/// Everything that a replica wants done at one point, in this order:
///
/// 1. Persist `snapshot`, then `entries` and `hardState`; with `mustSync`, fsync.
/// 2. Send `messages`. They may promise what was persisted.
/// 3. Apply `committedEntries`, changes of the configuration through `RaftNode.apply`.
/// 4. Call `RaftNode.advance`.
///
/// With asynchronous storage writes the messages are sent at once. Work for storage is among them,
/// addressed to `ReplicaID.appendThread` and `applyThread`; each place does its work in order and
/// then delivers the responses that are attached. `advance` is not called, and the other fields
/// only repeat what the messages say.
package struct Ready: Sendable {
    /// Set if it has changed.
    package internal(set) var softState: SoftState?
    /// Set if it has changed.
    package internal(set) var hardState: HardState?
    package internal(set) var readStates: [ReadState] = []
    /// To be appended; what the store has at their indexes and behind goes.
    package internal(set) var entries: [RaftEntry] = []
    /// To be put in place of log and state machine.
    package internal(set) var snapshot: RaftSnapshot? {
        get { storedSnapshot.value }
        set { storedSnapshot = Box(newValue) }
    }
    private var storedSnapshot = Box<RaftSnapshot>()
    package var hasSnapshot: Bool { !storedSnapshot.isEmpty }
    package internal(set) var messages: [RaftMessage] = []
    package internal(set) var committedEntries: [RaftEntry] = []
    /// Whether entries and hard state must be on disk before the messages go. A new commit index
    /// alone need not: it is learnt again. But what was written before must be on disk with it: a
    /// replica that remembers a change of the configuration and forgets that the one before was
    /// committed would vote by the wrong members. A snapshot must be in place in any case.
    package internal(set) var mustSync = false

    package init() {}
}
