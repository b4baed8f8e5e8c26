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
enum RetainedOrderMessage: WireMessage {
    case request(ConfirmationRequest, worker: WorkerIndex, tenant: [UInt8], topic: [UInt8])
    case confirmation(wait: UInt64, version: UInt64)

    func write(to wire: inout Wire) {
        switch self {
        case .request(let request, let worker, let tenant, let topic):
            wire.put(UInt8(1), request.wait, request.version, request.asker, worker)
            wire.put(Bytes16(tenant), Bytes16(topic))
        case .confirmation(let wait, let version): wire.put(UInt8(2), wait, version)
        }
    }

    static func read(from wire: inout Wire) -> Self {
        let kind: UInt8 = wire.read()
        let wait: UInt64 = wire.read()
        let version: UInt64 = wire.read()
        if kind == 2 { return .confirmation(wait: wait, version: version) }
        wire.require(kind == 1)
        return .request(
            ConfirmationRequest(asker: wire.read(), wait: wait, version: version),
            worker: wire.read(), tenant: wire.bytes16(), topic: wire.bytes16())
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
