/// For each shared body of a range, the body that follows it in the `BodyRuns` of the queues.
///
/// Owned by the range's machine, and no longer than its `BodyTable`. Invariant: a link does not
/// change while a run uses it.
final class BodyLinks {
    private struct Link {
        var body: Int32 = -1
        /// The difference between the sequence numbers of the two entries.
        var distance: UInt32 = 0
        var users: UInt32 = 0
    }

    private var links: [Link] = []

    /// Returns false if other queues continue differently after this body.
    func retain(from earlier: BodyRuns.Reference, to later: BodyRuns.Reference) -> Bool {
        guard let distance = UInt32(exactly: later.sequence - earlier.sequence) else {
            return false
        }
        let at = Int(earlier.body)
        while links.count <= at { links.append(Link()) }
        if links[at].users == 0 { links[at] = Link(body: later.body, distance: distance) }
        guard links[at].body == later.body, links[at].distance == distance else { return false }
        links[at].users += 1
        return true
    }

    func release(from earlier: BodyRuns.Reference) { links[Int(earlier.body)].users -= 1 }

    func next(after earlier: BodyRuns.Reference) -> BodyRuns.Reference {
        let link = links[Int(earlier.body)]
        return .init(sequence: earlier.sequence + UInt64(link.distance), body: link.body)
    }
}
