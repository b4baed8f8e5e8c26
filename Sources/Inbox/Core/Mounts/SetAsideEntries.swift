import Base

/// The entries of one queue that lie outside the session's mount point, as runs of consecutive
/// sequences in ascending order. See `InboxMachine+SetAside`.
///
/// A run may outlast its entries. A backlog is usually one run, and at most one for each entry.
struct SetAsideEntries {
    /// What is needed to let entries count again.
    struct Terms: Equatable {
        /// That of QoS 2 entries, which lose their own once later entries have been sent; else 0.
        let expiresAt: UInt64
        /// Whether the entries were among the `DeniedEntries` before.
        let wasDenied: Bool
        /// Whether an earlier connection may have sent them.
        let wasSent: Bool
    }

    /// Its row is: flags u8 | expires at u64 | end u64.
    struct Run: Equatable {
        var sequences: Range<UInt64>
        let terms: Terms
    }

    private(set) var runs: [Run] = []

    func run(containing sequence: UInt64) -> Run? {
        let position = position(of: sequence)
        guard position < runs.count, runs[position].sequences.contains(sequence) else { return nil }
        return runs[position]
    }

    func contains(_ sequence: UInt64) -> Bool { run(containing: sequence) != nil }

    /// Adds sequences that no run has yet, and returns the run that has them now.
    @discardableResult
    mutating func insert(_ run: Run) -> Run {
        let position = position(of: run.sequences.lowerBound)
        guard position > 0, runs[position - 1].terms == run.terms,
            runs[position - 1].sequences.upperBound == run.sequences.lowerBound
        else {
            runs.insert(run, at: position)
            return run
        }
        let first = runs[position - 1].sequences.lowerBound
        runs[position - 1].sequences = first..<run.sequences.upperBound
        return runs[position - 1]
    }

    /// Adds the run of a row. Rows are loaded in order, and two rows never become one run.
    mutating func append(_ run: Run) { runs.append(run) }

    func filter(_ isKept: (Run) -> Bool) -> Self { Self(runs: runs.filter(isKept)) }

    /// Of the first run that ends after `sequence`.
    private func position(of sequence: UInt64) -> Int {
        runs.indices.partitionPoint { runs[$0].sequences.upperBound > sequence }
    }
}

extension SetAsideEntries.Run {
    init(sequence: UInt64, _ row: inout FieldReader) {
        let flags = row.u8()
        terms = .init(expiresAt: row.u64(), wasDenied: flags & 1 != 0, wasSent: flags & 2 != 0)
        sequences = sequence..<max(row.u64(), sequence)
    }

    func encode(into row: inout ByteWriter) {
        let flags: UInt8 = (terms.wasDenied ? 1 : 0) | (terms.wasSent ? 2 : 0)
        row.append(flags)
        row.append(bigEndian: terms.expiresAt)
        row.append(bigEndian: sequences.upperBound)
    }
}
