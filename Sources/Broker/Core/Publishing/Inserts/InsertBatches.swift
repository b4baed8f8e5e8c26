import Base
import Dist
import Inbox
import KV
import MQTT

/// A persistent session that receives a message, with the options of all its matching filters
/// merged.
struct StoredReceiver {
    var clientID: UnsafeRawBufferPointer
    var incarnation: UInt64
    var maximumQoS: QoS
    var retainAsPublished: Bool
    var subscriptionIDs: [UInt32]
}

/// Iterates over the persistent sessions of a route plan, returning each once. Relies on the plan
/// listing a session's filters consecutively.
struct StoredReceivers {
    private let plan: RoutePlan
    /// The hash of the message's publisher. The publisher's own No Local subscriptions are skipped.
    private let publisherHash: UInt64
    private let tenant: UnsafeRawBufferPointer
    private var position = 0

    init(_ plan: RoutePlan, publisherHash: UInt64, tenant: UnsafeRawBufferPointer) {
        self.plan = plan
        self.publisherHash = publisherHash
        self.tenant = tenant
    }

    var routeCount: Int { plan.stored.count }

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
        // Ignore routes of an earlier incarnation of the session; they are being removed.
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
        MessageRecord.publisherHash(tenant: [UInt8](tenant), clientID: [UInt8](clientID))
            == publisherHash
    }

    private func same(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        left.baseAddress == right.baseAddress
            || left.last == right.last && left.elementsEqual(right)
    }
}

/// Builds the insert commands of one message: one per inbox range, or more if a range has more
/// receivers than one command may hold.
///
/// Each worker has one instance, and the commands' buffers are reused from message to message.
final class InsertBatches {
    /// An insert command that is being built.
    final class Batch {
        fileprivate(set) var range: RangeID
        /// The bucket of the first receiver. The command is routed by it.
        fileprivate(set) var bucket: UInt16
        var encoder: InsertEncoder
        var receivers = ReceiverNames()

        /// A large record is not copied into `encoder`; see `write`.
        fileprivate var omitted = (offset: 0, count: 0)

        /// Set if the omitted record is large. The command then refers to it.
        fileprivate(set) var largeRecord: LargeRecord?

        var byteCount: Int { encoder.bytes.count + omitted.count }

        /// Appends the finished command. `writeRecord` is called if the record was omitted.
        @inline(__always)
        func write(into writer: inout ByteWriter, _ writeRecord: (inout ByteWriter) -> Void) {
            guard omitted.count > 0 else { return writer.append(encoder.bytes) }
            writer.reserve(byteCount)
            writer.append(head)
            writeRecord(&writer)
            writer.append(tail)
        }

        /// The bytes before and after an omitted record.
        var head: UnsafeRawBufferPointer { .init(rebasing: encoder.bytes[..<omitted.offset]) }
        var tail: UnsafeRawBufferPointer { .init(rebasing: encoder.bytes[omitted.offset...]) }

        /// The command's share of its tenant's window, in queue entries. The further messages of a
        /// batch count less: they take a fraction of the work, and no socket write of their own.
        var weight: Int {
            receivers.count + encoder.messageCount / 4
                + byteCount / WorkerLimits.storedBytesPerEntry
        }

        fileprivate init(range: RangeID, bucket: UInt16, tenant: [UInt8]) {
            self.range = range
            self.bucket = bucket
            encoder = InsertEncoder(tenant: tenant)
        }
    }

    /// The messages that follow the current one to its only receiver; see
    /// `PublishRouter+StoreBatch`.
    var following: StoredPublishBatch?
    /// Set while a direct message is being stored: the words of its `DirectMark`, if it has one.
    var handedBack: [UInt32]?
    private var tenant: [UInt8] = []
    private var source: OutboxSource?
    private var expiry: UInt32?
    private var terms: InsertTerms?
    private var omitsRecord = false
    private var largeRecord: LargeRecord?
    /// The batches of the current message, followed by spare ones kept for reuse.
    private var batches: [Batch] = []
    private var openCount = 0

    /// Starts a new message and discards the commands of the previous one.
    func begin(
        tenant: [UInt8], source: OutboxSource?, expiry: UInt32?, terms: InsertTerms,
        omitsRecord: Bool = false
    ) {
        self.omitsRecord = omitsRecord && following == nil
        self.terms = terms
        self.tenant = tenant
        self.source = source
        self.expiry = expiry
        openCount = 0
        if batches.count > WorkerLimits.keptBatchesMax { batches = [] }
    }

    /// Follows `begin`. The commands refer to the record, if there is one, instead of copying it.
    @inline(__always)
    func refer(to record: LargeRecord?) {
        guard let record, following == nil else { return }
        largeRecord = record
        omitsRecord = true
    }

    /// Adds a receiver to its range's command. Receivers whose range is not known yet share one
    /// command, which will be rejected. Returns the identity of the `Batch`.
    @discardableResult
    func add(
        _ receiver: StoredReceiver, _ options: Inbox.DeliveryOptions,
        _ message: borrowing Message, by client: RangeClient
    ) -> ObjectIdentifier {
        let bucket = tenant.withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: receiver.clientID)
        }
        let batch = open(Self.range(of: bucket, client), bucket, message)
        batch.encoder.addReceiver(
            clientID: receiver.clientID, incarnation: receiver.incarnation, options: options,
            subscriptionIDs: handedBack.map { $0 + receiver.subscriptionIDs }
                ?? receiver.subscriptionIDs)
        batch.receivers.append(receiver.clientID)
        guard var packets = following.take() else { return ObjectIdentifier(batch) }
        batch.encoder.repeatMessage(count: packets.count) {
            packets.removeFirst(like: message).appendRecord(into: &$0)
        }
        return ObjectIdentifier(batch)
    }

    @inline(__always)
    static func range(of bucket: UInt16, _ client: RangeClient) -> RangeID {
        InboxKeys.withRoutingKey(bucket) {
            client.range(.inbox, at: $0) ?? RangeID(store: .inbox, number: 0)
        }
    }

    /// Finishes each command and passes it to `body`. Its bytes are valid only during that call.
    func forEach(_ body: (Batch) -> Void) {
        for index in 0..<openCount {
            let batch = batches[index]
            batch.encoder.finish()
            body(batch)
            if batch.encoder.bytes.count > WorkerLimits.keptBatchBytesMax {
                batch.encoder = InsertEncoder(tenant: tenant)
            }
        }
        guard omitsRecord, largeRecord.take() != nil else { return }
        for batch in batches { batch.largeRecord = nil }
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
            let spare = batches[openCount]
            (spare.range, spare.bucket) = (range, bucket)
            spare.encoder.restart(tenant: tenant)
            spare.receivers.removeAll()
        } else {
            batches.append(Batch(range: range, bucket: bucket, tenant: tenant))
        }
        let batch = batches[openCount]
        openCount += 1
        batch.encoder.beginMessage(expirySeconds: expiry, source: source, terms: terms) {
            if !omitsRecord { message.appendRecord(into: &$0) }
        }
        batch.omitted = (0, 0)
        if omitsRecord {
            let count = message.appendedSize
            batch.omitted = (batch.encoder.omitRecord(count: count), count)
            batch.largeRecord = largeRecord
        }
        return batch
    }
}
