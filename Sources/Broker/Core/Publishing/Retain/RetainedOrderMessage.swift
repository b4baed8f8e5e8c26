import Base

/// The body of `MessageKind.retainedOrder`; see `RetainedOrder`.
///
/// ```
///   request:       1 u8 | wait u64 | version u64 | asker's node u64, worker u16 |
///                  asked worker u16 | tenant s16 | topic s16
///   confirmation:  2 u8 | wait u64 | version u64
/// ```
/// A request to another node goes through its first worker, because that node may have restarted
/// with fewer workers.
enum RetainedOrderMessage {
    case request(ConfirmationRequest, worker: WorkerIndex, tenant: [UInt8], topic: [UInt8])
    case confirmation(wait: UInt64, version: UInt64)

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .request(let request, let worker, let tenant, let topic):
            writer.append(UInt8(1))
            writer.append(bigEndian: request.wait)
            writer.append(bigEndian: request.version)
            writer.append(bigEndian: request.asker.node.rawValue)
            writer.append(bigEndian: request.asker.worker.rawValue)
            writer.append(bigEndian: worker.rawValue)
            writer.append(lengthPrefixed16: tenant)
            writer.append(lengthPrefixed16: topic)
        case .confirmation(let wait, let version):
            writer.append(UInt8(2))
            writer.append(bigEndian: wait)
            writer.append(bigEndian: version)
        }
    }

    init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        let kind = try reader.readUInt8(bytes)
        let wait = try reader.readUInt64(bytes)
        let version = try reader.readUInt64(bytes)
        if kind == 2 {
            self = .confirmation(wait: wait, version: version)
            return
        }
        guard kind == 1 else { throw ByteShortage() }
        let node = NodeID(try reader.readUInt64(bytes))
        let asker = WorkerAddress(node: node, worker: WorkerIndex(try reader.readUInt16(bytes)))
        let worker = WorkerIndex(try reader.readUInt16(bytes))
        let tenant = bytes.array(try reader.takeLengthPrefixed16(bytes))
        let topic = bytes.array(try reader.takeLengthPrefixed16(bytes))
        self = .request(
            ConfirmationRequest(asker: asker, wait: wait, version: version), worker: worker,
            tenant: tenant, topic: topic)
    }
}

/// Asks a worker to confirm that a topic's messages before `version` have reached the queues of
/// their subscribers.
struct ConfirmationRequest {
    let asker: WorkerAddress
    /// The asker's number for its wait.
    let wait: UInt64
    let version: UInt64
    /// The asked worker's hash of the tenant and the topic. It is not sent.
    var topicKey: UInt64 = 0
}
