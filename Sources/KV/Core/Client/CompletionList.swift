import Base

/// The outcome of a command or query.
package enum CompletionStatus: UInt8, Sendable, CaseIterable {
    /// The command was applied or the query was served. The bytes are the result.
    case done
    /// The command was never proposed, or the query got no response. It had no effect.
    case unavailable
    /// The command was proposed, and it is unknown whether it was or will be applied.
    case unknown
}

/// The outcome of one command, or one response to a query.
package struct Completion: Sendable {
    /// The token that the caller supplied.
    package var token: UInt64
    package var status: CompletionStatus
    /// The number of responses to the same query that are still expected. Zero for the last
    /// response and for every command. It may increase if a range is split while the query is
    /// pending.
    package var outstanding: UInt32
    /// Position in the list's bytes.
    package var bytes: ByteRange
}

/// Completions of commands and queries. One call of the client fills the list, and the caller
/// drains it.
///
/// Owned by the worker, which reuses its memory. The bytes of a completion are valid until
/// `removeAll`.
package final class CompletionList {
    package private(set) var items: [Completion] = []
    private var results = ByteWriter(capacity: 4096)

    package init() {}

    package var isEmpty: Bool { items.isEmpty }
    package var count: Int { items.count }

    /// The result's bytes; valid until `removeAll`.
    package func bytes(of completion: Completion) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: results.bytes[completion.bytes.range])
    }

    /// Calls `body` for every completion in order. `body` must not add to the list; it may call the
    /// client's `propose` and `query`.
    package func forEach(_ body: (_ completion: Completion, _ result: RawSpan) -> Void) {
        for item in items { body(item, RawSpan(_unsafeBytes: bytes(of: item))) }
    }

    package func removeAll() {
        items.removeAll(keepingCapacity: true)
        if results.count > RangeLimits.keptBytesMax {
            results = ByteWriter(capacity: 4096)
        } else {
            results.removeAll()
        }
    }

    /// Copies in bytes that several completions refer to, and returns their start offset.
    func take(_ bytes: RawSpan) -> Int {
        let start = results.count
        results.append(bytes)
        return start
    }

    func append(
        token: UInt64, _ status: CompletionStatus, bytes: ByteRange = .empty,
        outstanding: UInt32 = 0
    ) {
        items.append(
            Completion(token: token, status: status, outstanding: outstanding, bytes: bytes))
    }
}
