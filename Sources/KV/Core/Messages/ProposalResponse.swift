import Base

/// The outcome of a proposed batch.
package enum ProposalStatus: UInt8, Sendable, CaseIterable {
    /// Applied, now or by an earlier copy; the results follow.
    case applied = 0
    /// The batch's boundary version differs from the range's. Nothing was applied and the lane has
    /// not advanced. Newer descriptors follow.
    case staleBoundary = 1
    /// This replica is not the leader, or is not hosted here. The leader's address follows if
    /// known.
    case notLeader = 2
    /// Rejected because the host is at capacity.
    case busy = 3
    /// An earlier number of the lane is missing: nothing applied.
    case gap = 4
    /// The lane's node epoch is fenced. Nothing was applied, and nothing from this lane ever will
    /// be.
    case fenced = 5
}

/// The header of the response to a proposal. What follows it depends on the status.
///
/// ```
///   version u8 = 1 | status u8 | store u8 | range number u64
///   boundary version of the proposal u64 | liveness epoch u64 | number u64
///   next number that the lane accepts u64 (0: not known)
///   applied:         count u32, then for each command: length u32 | result
///   stale boundary:  count u16, then range descriptors
///   not leader:      known u8, then address (node u64, worker u16) if known is 1
/// ```
package struct ProposalResponse: Equatable, Sendable {
    package static let formatVersion: UInt8 = 1

    package var status: ProposalStatus
    package var range: RangeID
    package var boundaryVersion: UInt64
    package var epoch: LivenessEpoch
    package var number: UInt64
    package var nextNumber: UInt64

    package init(_ status: ProposalStatus, to proposal: CommandEnvelope, nextNumber: UInt64) {
        self.status = status
        range = proposal.range
        boundaryVersion = proposal.boundaryVersion
        epoch = proposal.lane.epoch
        number = proposal.number
        self.nextNumber = nextNumber
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(Self.formatVersion)
        writer.append(status.rawValue)
        writer.append(rangeID: range)
        writer.append(bigEndian: boundaryVersion)
        writer.append(bigEndian: epoch.rawValue)
        writer.append(bigEndian: number)
        writer.append(bigEndian: nextNumber)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion,
            let status = ProposalStatus(rawValue: try reader.readUInt8(bytes))
        else { throw ByteShortage() }
        self.status = status
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
        epoch = LivenessEpoch(try reader.readUInt64(bytes))
        number = try reader.readUInt64(bytes)
        nextNumber = try reader.readUInt64(bytes)
    }
}

extension ByteWriter {
    /// Appends an optional worker address: known u8, then the address.
    mutating func append(hint address: WorkerAddress?) {
        append(address == nil ? 0 : 1)
        if let address { append(address: address) }
    }
}

extension ByteReader {
    mutating func readHint(_ bytes: RawSpan) throws(ByteShortage) -> WorkerAddress? {
        try readUInt8(bytes) == 0 ? nil : try readWorkerAddress(bytes)
    }
}
