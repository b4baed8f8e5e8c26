/// Records the connections of a declared group's members, and derives from them which messages may
/// be dead letters. Times are simulated milliseconds.
struct MemberJournal {

    struct EndedConnection {
        let time: Int
        /// The payloads that it had not acknowledged, and those that other members held then.
        let held: [String]
        let heldByOthers: [String]
    }

    /// The manual promises this many failures of a dead letter without other messages beside it.
    private static let loneFailuresMin = 2

    var ended: [EndedConnection] = []

    /// Why a message that was queued during `span` must not be a dead letter, or nil if it may.
    ///
    /// A connection may end before its client has read a message. Without a fault of nodes, that
    /// happens only to one that no other member holds, and not at every delivery.
    func objection(
        toLetter payload: String, during span: ClosedRange<Int>, deliveriesMax: Int,
        isDisturbed: Bool
    ) -> String? {
        let failures = ended.filter {
            span.contains($0.time)
                && (isDisturbed || $0.held.contains(payload) || !$0.heldByOthers.contains(payload))
        }
        guard deliveriesMax > 0, failures.count >= deliveriesMax else {
            return "after \(failures.count) failures"
        }
        let lone = failures.filter { $0.held.allSatisfy { $0 == payload } }
        guard lone.count >= Self.loneFailuresMin,
            isDisturbed || lone.contains(where: { !$0.held.isEmpty })
        else { return "although it has not failed twice alone" }
        return nil
    }
}
