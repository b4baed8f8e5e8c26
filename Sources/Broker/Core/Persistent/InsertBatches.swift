import Base
import Dist
import Inbox
import KV
import MQTT

/// One stored session that receives a message, by all of its filters that match.
struct StoredReceiver {
    var clientID: UnsafeRawBufferPointer
    var incarnation: UInt64
    var maximumQoS: QoS
    var retainAsPublished: Bool
    var subscriptionIDs: [UInt32]
}

/// The stored sessions of a plan, each once: a plan lists a session's filters together.
struct StoredReceivers {
    private let plan: RoutePlan
    /// Publisher of the message: No Local receivers that are itself are left out.
    private let publisherHash: UInt64
    private let tenant: [UInt8]
    private var position = 0

    init(_ plan: RoutePlan, publisherHash: UInt64, tenant: [UInt8]) {
        self.plan = plan
        self.publisherHash = publisherHash
        self.tenant = tenant
    }

    mutating func next() -> StoredReceiver? {
        let stored = plan.stored
        while position < stored.count {
            let clientID = plan.string(stored[position].clientID)
            var receiver: StoredReceiver?
            while position < stored.count,
                same(plan.string(stored[position].clientID), clientID)
            {
                take(stored[position], clientID, into: &receiver)
                position += 1
            }
            if let receiver { return receiver }
        }
        return nil
    }

    private func take(
        _ route: PlanStored, _ clientID: UnsafeRawBufferPointer,
        into receiver: inout StoredReceiver?
    ) {
        // Routes of an older life of the session are on their way out.
        if let known = receiver?.incarnation, known != route.incarnation {
            guard known < route.incarnation else { return }
            receiver = nil
        }
        let options = SubscriptionOptions(rawValue: route.options)
        if options.noLocal, isPublisher(clientID) { return }
        var known =
            receiver
            ?? StoredReceiver(
                clientID: clientID, incarnation: route.incarnation, maximumQoS: .atMostOnce,
                retainAsPublished: false, subscriptionIDs: [])
        known.maximumQoS = max(known.maximumQoS, options.maximumQoS)
        known.retainAsPublished = known.retainAsPublished || options.retainAsPublished
        if route.subscriptionID != 0 { known.subscriptionIDs.append(route.subscriptionID) }
        receiver = known
    }

    private func isPublisher(_ clientID: UnsafeRawBufferPointer) -> Bool {
        MessageRecord.publisherHash(tenant: tenant, clientID: [UInt8](clientID)) == publisherHash
    }

    private func same(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        left.elementsEqual(right)
    }
}

/// The insert commands of one message, one per inbox range (more beyond the command's limit).
///
/// One for a worker: its commands keep their buffers from message to message.
final class InsertBatches {
    /// A command in the making.
    final class Batch {
        fileprivate(set) var range: RangeID
        /// The first receiver's: it routes the command.
        fileprivate(set) var bucket: UInt16
        var encoder: InsertEncoder
        var receivers = ReceiverNames()

        fileprivate init(range: RangeID, bucket: UInt16, tenant: [UInt8]) {
            self.range = range
            self.bucket = bucket
            encoder = InsertEncoder(tenant: tenant)
        }
    }

    private var tenant: [UInt8] = []
    private var source: OutboxSource?
    private var expiry: UInt32?
    private var terms: InsertTerms?
    /// Those of this message, then those kept for the next one.
    private var batches: [Batch] = []
    private var openCount = 0
    /// Whether one of them has grown beyond what is kept.
    private var isLarge = false

    /// Starts with a message; what was made for the one before is forgotten.
    func begin(tenant: [UInt8], source: OutboxSource?, expiry: UInt32?, terms: InsertTerms) {
        self.terms = terms
        self.tenant = tenant
        self.source = source
        self.expiry = expiry
        openCount = 0
        guard isLarge || batches.count > WorkerLimits.keptBatchesMax else { return }
        batches = []
        isLarge = false
    }

    /// Receivers whose range is not known yet share a command, which will be refused.
    func add(
        _ receiver: StoredReceiver, _ options: Inbox.DeliveryOptions,
        _ message: borrowing Message, by client: RangeClient
    ) {
        let bucket = tenant.withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: receiver.clientID)
        }
        let range = InboxKeys.withRoutingKey(bucket) {
            client.range(.inbox, at: $0) ?? RangeID(store: .inbox, number: 0)
        }
        let batch = open(range, bucket, message)
        batch.encoder.addReceiver(
            clientID: receiver.clientID, incarnation: receiver.incarnation, options: options,
            subscriptionIDs: receiver.subscriptionIDs)
        batch.receivers.append(receiver.clientID)
    }

    /// Hands out the finished commands.
    func forEach(_ body: (Batch) -> Void) {
        for index in 0..<openCount {
            let batch = batches[index]
            batch.encoder.finish()
            if batch.encoder.bytes.count > WorkerLimits.keptBatchBytesMax { isLarge = true }
            body(batch)
        }
    }

    private func open(
        _ range: RangeID, _ bucket: UInt16, _ message: borrowing Message
    ) -> Batch {
        for index in (0..<openCount).reversed() where batches[index].range == range {
            if batches[index].receivers.count < InboxLimits.receiversPerCommandMax {
                return batches[index]
            }
            break
        }
        if openCount < batches.count {
            batches[openCount].range = range
            batches[openCount].bucket = bucket
            batches[openCount].encoder.restart(tenant: tenant)
            batches[openCount].receivers = ReceiverNames()
        } else {
            batches.append(Batch(range: range, bucket: bucket, tenant: tenant))
        }
        let batch = batches[openCount]
        openCount += 1
        batch.encoder.beginMessage(expirySeconds: expiry, source: source, terms: terms) {
            message.appendRecord(into: &$0)
        }
        return batch
    }
}

/// The client ids of a command's receivers, in its order: one allocation for one receiver, two for
/// thousands.
struct ReceiverNames {
    private var bytes: [UInt8] = []
    /// Where the second and later ones begin.
    private var starts: [Int32] = []
    private(set) var count = 0

    mutating func append(_ clientID: UnsafeRawBufferPointer) {
        if count > 0 { starts.append(Int32(truncatingIfNeeded: bytes.count)) }
        bytes.append(contentsOf: clientID)
        count += 1
    }

    /// Some of them, by their places.
    func chosen(_ positions: [Int]) -> ReceiverNames {
        var names = ReceiverNames()
        for position in positions { self[position].withUnsafeBytes { names.append($0) } }
        return names
    }

    subscript(index: Int) -> ArraySlice<UInt8> {
        let start = index == 0 ? 0 : Int(starts[index - 1])
        let end = index < starts.count ? Int(starts[index]) : bytes.count
        return bytes[start..<end]
    }
}
