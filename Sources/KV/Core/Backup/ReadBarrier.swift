import Base

/// The progress of finding a log index that includes every write that a range has acknowledged.
///
/// The caller keeps this value and passes it back to `RangeHost.advance`, so an abandoned barrier
/// leaves nothing behind on the host.
package struct ReadBarrier: Equatable, Sendable {
    /// The result of one step.
    package enum Step: Equatable, Sendable {
        /// Start again without a barrier, at the given worker if there is one.
        case notLeader(WorkerAddress?)
        /// The key is inside a range, and not its first key.
        case notBoundary
        case advanced(ReadBarrier)
    }

    package let range: RangeID
    /// The replica's serial number and term. The read request is void if either has changed.
    let replica: UInt32
    let term: UInt64
    /// The number of the read-index request.
    let request: UInt64
    /// Set once a quorum has confirmed the leader.
    package internal(set) var index: UInt64?
}

extension ReadBarrier {
    /// Layout: range id | replica u32 | term u64 | request u64 | index + 1 u64 (0: none).
    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: replica)
        for number in [term, request, index.map { $0 + 1 } ?? 0] {
            writer.append(bigEndian: number)
        }
    }

    package init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        replica = try reader.readUInt32(bytes)
        term = try reader.readUInt64(bytes)
        request = try reader.readUInt64(bytes)
        let next = try reader.readUInt64(bytes)
        index = next == 0 ? nil : next - 1
    }
}
