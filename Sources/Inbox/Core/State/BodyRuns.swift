import Base

/// The shared bodies of one queue's paged entries, in sequence order.
///
/// ```
///   queue 1: run (sequence 7, body A, count 3)       links: A ──+1──> B ──+2──> C
///   queue 2: run (sequence 90, body B, count 2)
/// ```
/// Queues that get the same messages follow the same `BodyLinks`, so each needs only one run. A
/// queue starts another run where it differs from the others. Replicas may have different runs.
/// Owned by the queue, and never holds more runs than entries.
final class BodyRuns {
    /// An entry, and the index of its body in the `BodyTable`.
    struct Reference {
        var sequence: UInt64
        var body: Int32
    }

    private struct Run {
        /// Bounds the search for one entry.
        static var countMax: UInt32 { 4_096 }

        var first: Reference
        var count: UInt32 = 1
    }

    private let links: BodyLinks
    private var runs: ArraySlice<Run> = []
    /// The end of the last run, if there is one.
    private var last = Reference(sequence: 0, body: -1)

    init(_ links: BodyLinks) { self.links = links }

    /// The object, the header of its list, and its slot in `PackedQueues`.
    private static var objectBytes: Int { 128 }

    var memoryBytes: Int { Self.objectBytes + runs.count * MemoryLayout<Run>.stride }
    var firstSequence: UInt64? { runs.first?.first.sequence }

    func append(_ reference: Reference) {
        if let run = runs.last, run.count < Run.countMax, links.retain(from: last, to: reference) {
            runs[runs.endIndex - 1].count += 1
        } else {
            runs.append(Run(first: reference))
        }
        last = reference
    }

    /// Takes over the runs of later entries. `later` must not be empty, nor be used again.
    func append(contentsOf later: BodyRuns) {
        runs += later.runs
        last = later.last
    }

    func popFirst() -> Reference? {
        guard let run = runs.first else { return nil }
        if run.count == 1 {
            runs.removeFirst()
        } else {
            runs[runs.startIndex] = Run(first: links.next(after: run.first), count: run.count - 1)
            links.release(from: run.first)
        }
        return run.first
    }

    /// Removes the reference of one entry, which divides its run. Returns its body, if it has one.
    func remove(sequence: UInt64) -> Int32? {
        let at = runs.indices.partitionPoint { runs[$0].first.sequence > sequence } - 1
        guard at >= runs.startIndex else { return nil }
        let run = runs[at]
        var (earlier, found, position) = (run.first, run.first, UInt32(0))
        while found.sequence < sequence, position + 1 < run.count {
            (earlier, found, position) = (found, links.next(after: found), position + 1)
        }
        guard found.sequence == sequence else { return nil }
        var parts: [Run] = []
        if position > 0 {
            parts.append(Run(first: run.first, count: position))
            links.release(from: earlier)
        }
        if position + 1 < run.count {
            parts.append(Run(first: links.next(after: found), count: run.count - position - 1))
            links.release(from: found)
        }
        runs.replaceSubrange(at...at, with: parts)
        if last.sequence == sequence, let run = runs.last {
            last = (1..<run.count).reduce(run.first) { reference, _ in links.next(after: reference)
            }
        }
        return found.body
    }

    /// The body of each of these entries, or -1.
    func bodies(of sequences: Range<UInt64>) -> [Int32] {
        var bodies = [Int32](repeating: -1, count: sequences.count)
        let after = runs.indices.partitionPoint { runs[$0].first.sequence > sequences.lowerBound }
        for run in runs[max(after - 1, runs.startIndex)...] {
            var reference = run.first
            for position in 0..<run.count {
                if position > 0 { reference = links.next(after: reference) }
                guard reference.sequence < sequences.upperBound else { return bodies }
                guard reference.sequence >= sequences.lowerBound else { continue }
                bodies[Int(reference.sequence - sequences.lowerBound)] = reference.body
            }
        }
        return bodies
    }
}
