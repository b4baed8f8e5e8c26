import Base

/// What a replica's new home needs besides the rows in the state store.
///
/// ```
///  applied state bytes32 | range clock | last read request u64
///  count u32 | for each sender: node u64, worker u16, liveness epoch u64, serial number u64
/// ```
struct ReplicaHandover {
    let state: AppliedState
    private let clock: RangeClock
    /// The new replica continues the numbering, so that a late permit for a request of the old one
    /// cannot release a newer query.
    private let lastRead: UInt64
    /// Lets the new replica drop an ordered message that was overtaken before the move.
    private var newest: [WorkerAddress: MachineMessage.Serial] = [:]

    init(_ replica: RangeReplica) {
        state = AppliedState(replica)
        clock = replica.clock
        lastRead = replica.queries.lastRead
        newest = replica.newest
    }

    func restore(into replica: RangeReplica) {
        replica.clock = clock
        replica.queries.lastRead = lastRead
        replica.newest = newest
    }

    var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 1024)
        state.row.value.withRawSpan { writer.append(lengthPrefixed32: $0) }
        clock.encode(into: &writer)
        writer.append(bigEndian: lastRead)
        writer.append(bigEndian: UInt32(newest.count))
        let senders = newest.sorted {
            ($0.key.node, $0.key.worker.rawValue) < ($1.key.node, $1.key.worker.rawValue)
        }
        for (sender, serial) in senders {
            writer.append(address: sender)
            writer.append(bigEndian: serial.epoch.rawValue)
            writer.append(bigEndian: serial.number)
        }
        return writer.array
    }

    init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        state = try AppliedState(bytes.extracting(try reader.takeLengthPrefixed32(bytes).range))
        clock = try RangeClock(bytes, reader: &reader)
        lastRead = try reader.readUInt64(bytes)
        for _ in 0..<(try reader.readUInt32(bytes)) {
            let sender = try reader.readWorkerAddress(bytes)
            let epoch = LivenessEpoch(try reader.readUInt64(bytes))
            newest[sender] = MachineMessage.Serial(
                epoch: epoch, number: try reader.readUInt64(bytes))
        }
    }
}
