import Base

extension ByteWriter {
    /// Range id: store u8, number u64.
    @inlinable
    package mutating func append(rangeID id: RangeID) {
        append(id.store.rawValue)
        append(bigEndian: id.number)
    }

    /// Worker address: node u64, worker u16.
    @inlinable
    package mutating func append(address: WorkerAddress) {
        append(bigEndian: address.node.rawValue)
        append(bigEndian: address.worker.rawValue)
    }
}

extension ByteReader {
    @inlinable
    package mutating func readRangeID(_ bytes: RawSpan) throws(ByteShortage) -> RangeID {
        guard let store = StoreKind(rawValue: try readUInt8(bytes)) else { throw ByteShortage() }
        return RangeID(store: store, number: try readUInt64(bytes))
    }

    @inlinable
    package mutating func readWorkerAddress(_ bytes: RawSpan) throws(ByteShortage) -> WorkerAddress
    {
        let node = NodeID(try readUInt64(bytes))
        return WorkerAddress(node: node, worker: WorkerIndex(try readUInt16(bytes)))
    }
}
