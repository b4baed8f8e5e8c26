import Base

/// Bytes in the middle of a connection's output that the handler supplies later, piece by piece.
///
/// ```
///   the connection's chain -> [ `missing` bytes ] -> the chain of `behind`
/// ```
/// A large packet can thus be sent without being in memory. Owned by the loop; at most one for each
/// connection. If the connection closes first, the output behind the gap is discarded.
final class OutputGap {
    fileprivate var missing: Int
    /// Only its output fields are used. It is marked `dirty`, so it is never scheduled for a flush.
    fileprivate let behind = UnsafeMutablePointer<ConnectionRecord>.allocate(capacity: 1)

    fileprivate init(_ count: Int) {
        missing = count
        behind.initialize(to: .free)
        behind.pointee.flags = .dirty
    }

    deinit { behind.deallocate() }
}

extension EventLoop {
    /// Leaves a gap of `count` bytes after the output so far.
    package func openGap(_ connection: ConnectionID, count: Int) {
        guard let record = findOpen(connection) else { return }
        invariant(record.pointee.flags.isDisjoint(with: [.claimed, .hasGap]), "gap in open output")
        record.pointee.flags.insert(.hasGap)
        state.pointee.writes.gaps[record] = OutputGap(count)
    }

    /// Whether the kernel has taken all output before the gap.
    package func isGapNext(_ connection: ConnectionID) -> Bool {
        guard let record = findOpen(connection) else { return false }
        return record.pointee.outputCount == 0 && record.pointee.flags.contains(.hasGap)
    }

    /// Supplies the gap's next bytes, and returns how many were taken: those that the kernel
    /// accepts at once, and up to `bufferedMax` more.
    package func fillGap(
        _ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer, bufferedMax: Int
    ) -> Int {
        guard let record = findOpen(connection), let gap = state.pointee.writes.gaps[record] else {
            return 0
        }
        invariant(bytes.count <= gap.missing, "\(bytes.count) bytes for a gap of \(gap.missing)")
        invariant(!gap.behind.pointee.flags.contains(.claimed), "fillGap during a claim")
        record.pointee.flags.remove(.hasGap)
        let sent = sendNow(
            connection, UnsafeRawBufferPointer(rebasing: bytes.prefix(options.writeMax)))
        let buffered = UnsafeRawBufferPointer(rebasing: bytes[sent...].prefix(bufferedMax))
        append(connection, buffered)
        record.pointee.flags.insert(.hasGap)
        gap.missing -= sent + buffered.count
        if gap.missing == 0, case let count = closeGap(record), count > 0 {
            outputGrew(record, connection, count)
        }
        return sent + buffered.count
    }

    /// Has `outputDrained` called once, after the next send that leaves little output.
    package func watchOutput(_ connection: ConnectionID) {
        guard let record = findOpen(connection) else { return }
        if record.pointee.outputCount > 0 {
            record.pointee.flags.insert(.aboveHigh)
        } else if record.pointee.flags.failure == 0 {
            drained.append(connection)
        }
    }

    /// The record whose chain takes new output.
    @inline(__always)
    func writable(_ record: UnsafeMutablePointer<ConnectionRecord>) -> UnsafeMutablePointer<
        ConnectionRecord
    > {
        _slowPath(record.pointee.flags.contains(.hasGap)) ? behindGap(record) : record
    }

    @inline(never)
    func behindGap(_ record: UnsafeMutablePointer<ConnectionRecord>) -> UnsafeMutablePointer<
        ConnectionRecord
    > {
        guard let gap = state.pointee.writes.gaps[record] else { invariantFailed("no such gap") }
        return gap.behind
    }

    @inline(never)
    func countAroundGap(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Int {
        record.pointee.outputCount + behindGap(record).pointee.outputCount
    }

    /// Joins the two chains. Returns the bytes that the caller must add to the output's count.
    func closeGap(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Int {
        let behind = behindGap(record).pointee
        record.pointee.flags.remove(.hasGap)
        state.pointee.writes.gaps[record] = nil
        guard behind.outputHead >= 0 else { return 0 }
        if record.pointee.outputTail >= 0 {
            segments[pointer: record.pointee.outputTail].pointee.next = behind.outputHead
        } else {
            record.pointee.outputHead = behind.outputHead
        }
        record.pointee.outputTail = behind.outputTail
        return behind.outputCount
    }
}
