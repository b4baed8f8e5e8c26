/// The state machine's state at an index. It replaces the log up to that index.
///
/// The shell defines `content`: either a small state inline, or where to fetch a large one.
package struct RaftSnapshot: Equatable, Sendable {
    /// The last entry that the snapshot includes. Index 0 means that there is no snapshot.
    package var last: EntryID
    package var configuration: GroupConfiguration
    package var content: [UInt8]

    package init(
        last: EntryID = EntryID(term: 0, index: 0),
        configuration: GroupConfiguration = GroupConfiguration(), content: [UInt8] = []
    ) {
        self.last = last
        self.configuration = configuration
        self.content = content
    }
}
