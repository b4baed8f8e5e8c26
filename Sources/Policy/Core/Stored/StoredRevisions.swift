/// The revisions at which the replicated configuration last changed, in total and by kind. A node
/// compares them with those that it has put into force, and so finds out what to do.
///
/// ```
///   last u64 | restriction u64 | u64 for each kind
/// ```
package struct StoredRevisions: Equatable, Sendable {
    package var last: UInt64 = 0
    /// The last change that may have taken access away from a connected client.
    var restriction: UInt64 = 0
    private var byKind = [UInt64](repeating: 0, count: StoredKind.allCases.count)

    init() {}

    package subscript(kind: StoredKind) -> UInt64 {
        get { byKind[kind.index] }
        set { byKind[kind.index] = newValue }
    }

    /// The kinds that earlier cluster versions lack are left out until a record of theirs is
    /// stored.
    var bytes: [UInt8] {
        let kinds = byKind[...max(byKind.lastIndex { $0 != 0 } ?? 0, StoredKind.apiKey.index)]
        return ([last, restriction] + kinds).flatMap(\.bigEndianBytes)
    }

    init(bytes: [UInt8]) {
        last = UInt64(bigEndianBytes: bytes[...])
        restriction = UInt64(bigEndianBytes: bytes.dropFirst(8))
        byKind = byKind.indices.map { UInt64(bigEndianBytes: bytes.dropFirst(16 + 8 * $0)) }
    }
}
