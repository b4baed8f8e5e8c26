/// One batch of a replica's pending work, which the shell must perform in this order:
///
/// 1. Persist `snapshot`, then `entries` and `hardState`. If `mustSync` is set, fsync.
/// 2. Send `messages`, which may assert the state that was just persisted.
/// 3. Apply `committedEntries`. Pass configuration changes to `RaftNode.apply`.
/// 4. Call `RaftNode.advance`.
///
/// With asynchronous storage, the messages are sent immediately. They include the storage work,
/// addressed to `ReplicaID.appendThread` and `applyThread`. Each of these destinations performs its
/// work in order and then delivers the attached responses. `advance` is not called, and the other
/// fields only duplicate the content of the messages.
package struct Ready: Sendable {
    /// Set if it has changed.
    package internal(set) var softState: SoftState?
    /// Set if it has changed.
    package internal(set) var hardState: HardState?
    package internal(set) var readStates: [ReadState] = []
    /// The entries to append. They replace any stored entries from their first index onwards.
    package internal(set) var entries: [RaftEntry] = []
    /// A snapshot that replaces the log and the state machine.
    package internal(set) var snapshot: RaftSnapshot? {
        get { storedSnapshot.value }
        set { storedSnapshot = Box(newValue) }
    }
    private var storedSnapshot = Box<RaftSnapshot>()
    package var hasSnapshot: Bool { !storedSnapshot.isEmpty }
    package internal(set) var messages: [RaftMessage] = []
    package internal(set) var committedEntries: [RaftEntry] = []
    /// Whether the entries and hard state must be fsynced before the messages are sent. A change of
    /// only the commit index needs no fsync, because the index can be learned again. However, an
    /// fsync must also cover all earlier writes: a replica that remembered a configuration change
    /// but forgot that the previous one was committed would hold elections with the wrong members.
    /// A snapshot must always be installed before the messages are sent.
    package internal(set) var mustSync = false

    package init() {}
}
