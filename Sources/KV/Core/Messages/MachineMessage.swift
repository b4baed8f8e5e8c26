import Base

/// The header of every message to a replica's machine (credit, released owner). It names the
/// range, and a key for finding the right half if the range has been split.
///
/// ```
///   version u8 = 2 | hops u8 | original sender (node u64, worker u16) if hops > 0
///   serial: liveness epoch u64, number u64; both 0 if the message is unordered
///   store u8 | range number u64 | boundary version u64 | key length u32 | routing key
///   body to the end: passed to the machine
/// ```
/// An empty key addresses the range itself, whether or not it has been split. A host that does not
/// hold the key forwards the message, at most `RangeLimits.messageHopsMax` times. The machine
/// replies to the original sender.
package struct MachineMessage: Equatable, Sendable {
    package static let formatVersion: UInt8 = 2

    /// A message's position among all ordered messages of its sender, across the epochs of the
    /// sender's node.
    package struct Serial: Comparable, Sendable {
        package var epoch: LivenessEpoch
        package var number: UInt64
        package static let none = Serial(epoch: LivenessEpoch(0), number: 0)

        package init(epoch: LivenessEpoch, number: UInt64) {
            self.epoch = epoch
            self.number = number
        }

        package static func < (left: Serial, right: Serial) -> Bool {
            (left.epoch, left.number) < (right.epoch, right.number)
        }
    }

    package var hops: UInt8
    /// The original sender, if another host forwarded the message.
    package var author: WorkerAddress?
    package var serial: Serial
    package var range: RangeID
    package var boundaryVersion: UInt64
    /// Position of the routing key in the message.
    package var key: ByteRange

    package static func encodeHead(
        range: RangeID, boundaryVersion: UInt64, key: RawSpan, serial: Serial = .none,
        passedOn: (hops: UInt8, author: WorkerAddress)? = nil, into writer: inout ByteWriter
    ) {
        writer.append(formatVersion)
        writer.append(passedOn?.hops ?? 0)
        if let passedOn { writer.append(address: passedOn.author) }
        writer.append(bigEndian: serial.epoch.rawValue)
        writer.append(bigEndian: serial.number)
        writer.append(rangeID: range)
        writer.append(bigEndian: boundaryVersion)
        writer.append(lengthPrefixed32: key)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        guard try reader.readUInt8(bytes) == Self.formatVersion else { throw ByteShortage() }
        hops = try reader.readUInt8(bytes)
        author = hops > 0 ? try reader.readWorkerAddress(bytes) : nil
        serial = Serial(
            epoch: LivenessEpoch(try reader.readUInt64(bytes)),
            number: try reader.readUInt64(bytes))
        range = try reader.readRangeID(bytes)
        boundaryVersion = try reader.readUInt64(bytes)
        key = try reader.takeLengthPrefixed32(bytes)
    }
}

/// A range map update (`rangeMap`): version u8 = 1, count u16, descriptors.
package enum RangeMapMessage {
    package static let formatVersion: UInt8 = 1

    package static func encode(_ list: [RangeDescriptor], into writer: inout ByteWriter) {
        writer.append(formatVersion)
        RangeDescriptor.encode(list, into: &writer)
    }

    package static func decode(_ bytes: RawSpan) throws(ByteShortage) -> [RangeDescriptor] {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == formatVersion else { throw ByteShortage() }
        return try RangeDescriptor.decodeList(bytes, reader: &reader)
    }
}

/// A replica's request to its range's leader for a read lease or its renewal (`leaseRequest`).
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | boundary version u64 | holder (node u64,
///  worker u16) | liveness epoch u64 | number u64 | applied index u64
/// ```
/// The holder counts the lease from the sending of the request, by its own boot clock.
package struct LeaseRequest: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    package var boundaryVersion: UInt64
    package var holder: WorkerAddress
    package var epoch: LivenessEpoch
    /// Increases with every request of the holder. A grant carries the number of its request.
    package var number: UInt64
    /// The last index that the holder has applied. The lease of a lagging holder is not renewed.
    package var appliedIndex: UInt64
    /// Whether the request arrived as `cacheLeaseRequest`. Not encoded.
    package var isForCache = false

    package init(
        range: RangeID, boundaryVersion: UInt64, holder: WorkerAddress, epoch: LivenessEpoch,
        number: UInt64, appliedIndex: UInt64
    ) {
        self.range = range
        self.boundaryVersion = boundaryVersion
        self.holder = holder
        self.epoch = epoch
        self.number = number
        self.appliedIndex = appliedIndex
    }

    package static var blank: Self {
        Self(
            range: .blank, boundaryVersion: 0, holder: .blank, epoch: LivenessEpoch(0), number: 0,
            appliedIndex: 0)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&boundaryVersion)
        wire.field(&holder)
        wire.field(&epoch)
        wire.field(&number)
        wire.field(&appliedIndex)
    }
}

/// The leader's grant of a `LeaseRequest` (`leaseGrant`). A denied request gets no response.
///
/// ```
///  version u8 = 1 | store u8 | range number u64 | number u64 | term u64
///  milliseconds u32 | commit index u64 | the range's time u64
/// ```
package struct LeaseGrant: Equatable, Sendable, WireRecord {
    package static let formatVersion: UInt8 = 1

    package var range: RangeID
    /// Number of the request.
    package var number: UInt64
    /// Term of the leader that grants it.
    package var term: UInt64
    /// The duration of the lease. The leader measures it from the grant and adds a margin for clock
    /// drift.
    package var milliseconds: UInt32
    /// The grant takes effect once the holder has applied this index.
    package var commitIndex: UInt64
    /// The range's time when it was granted.
    package var time: WallTime

    package init(
        range: RangeID, number: UInt64, term: UInt64, milliseconds: UInt32, commitIndex: UInt64,
        time: WallTime
    ) {
        self.range = range
        self.number = number
        self.term = term
        self.milliseconds = milliseconds
        self.commitIndex = commitIndex
        self.time = time
    }

    package static var blank: Self {
        Self(range: .blank, number: 0, term: 0, milliseconds: 0, commitIndex: 0, time: .zero)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.version(Self.formatVersion)
        wire.field(&range)
        wire.field(&number)
        wire.field(&term)
        wire.field(&milliseconds)
        wire.field(&commitIndex)
        wire.field(&time)
    }
}
