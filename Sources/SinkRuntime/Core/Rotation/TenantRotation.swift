import Base
import Inbox
import Policy

/// Decides which tenant's queue a partition of a sink for all tenants reads next, and how much.
///
/// ```
///   listed --> in line --fetch--> held --finish--> finished --acknowledgement--> forgotten
///                 ^------'          '--withdraw--> left in its queue
/// ```
/// Receipts are numbered across the tenants, in the order of reading. Owned by one thread. It has
/// at most one record for each tenant whose queue has messages. Invariants:
///
/// - The held and the requested messages fit into `window`, besides the last one of each fetch.
/// - One tenant has at most half of the window, including what awaits its acknowledgement.
/// - A tenant has at most one fetch and one acknowledgement in flight.
///
/// Each refused message costs several requests, for which all later messages wait. A refusal
/// therefore halves its tenant's *allowance* of held messages, and each finished message adds one.
package struct TenantRotation {
    /// A number of messages and their bytes.
    package typealias Amount = ReaderCredit.Amount

    /// One incarnation of a tenant's queue. The successor of a purged tenant has another.
    package struct QueueID: Equatable, Sendable {
        package let tenant: TenantName
        package let incarnation: UInt64
    }

    /// A request for the messages from the sequence number `first` on.
    package struct Fetch: Sendable {
        package let queue: QueueID
        package let first: UInt64
        package let most: Amount
        /// Distinguishes it from a fetch that was made before its tenant was withdrawn.
        fileprivate let number: UInt64
    }

    /// A request to remove finished messages from their queue.
    package struct Acknowledgement: Sendable {
        package let queue: QueueID
        package let sequences: [UInt64]
    }

    private struct Queue {
        let id: QueueID
        /// The highest sequence number that has been read, and the highest that was listed.
        var cursor, newest: UInt64
        var averageBytes = 1
        var held: Amount = (0, 0)
        var fetch: Fetch?
        /// They stay here until their acknowledgement has a result.
        var finished: [UInt64] = []
        var isInLine = false
        /// Whether an acknowledgement is in line or in flight.
        var isAcknowledging = false
        /// It is not read again until its acknowledgements are done, and then from its start.
        var isWithdrawn = false

        var hasUnread: Bool { cursor < newest && !isWithdrawn }
        var hasMessages: Bool { hasUnread || held.messages > 0 }
        var isUnused: Bool { held.messages == 0 && fetch == nil && !isAcknowledging }
    }

    /// The fetches and the acknowledgements that are in flight at once.
    package static let fetchesMax = 128
    package static let acknowledgementsMax = 512
    /// However many tenants wait, a turn takes this many messages, so that fetches stay few.
    package static let turnMessagesMin = 16

    /// An allowance ends when it reaches the maximum, beyond which no queue is read anyway.
    package static let allowanceMin = 8
    private static let allowanceMax = InboxLimits.residentEntriesFetched

    package var window: Amount
    /// Suspends the allowances. Only a later message can show that the destination works.
    package var isSearching = false
    private var allowances: [TenantName: Int] = [:]
    private var queues: [TenantName: Queue] = [:]
    /// The tenants that wait for a fetch, and those that wait to acknowledge.
    private var line: ArraySlice<QueueID> = []
    private var acknowledgementLine: ArraySlice<QueueID> = []
    private var receipts: [UInt64: (tenant: TenantName, sequence: UInt64)] = [:]
    private var withdrawn: Set<UInt64> = []
    private var lastNumber: UInt64 = 0
    /// The held and the requested messages.
    private var used: Amount = (0, 0)
    private var fetches = 0
    private var acknowledgements = 0

    package init(window: Amount) { self.window = window }

    /// The messages that have been read and are not finished.
    package var heldCount: Int { receipts.count }

    package var isAcknowledging: Bool { acknowledgements > 0 || !acknowledgementLine.isEmpty }

    /// Whether messages wait that are not read until others are finished.
    package var isFull: Bool {
        fetches == 0 && !isAcknowledging && heldCount > 0
            && queues.values.contains(where: \.hasUnread)
    }

    /// The queues of which messages are held or requested, ordered by tenant.
    package var queuesInUse: [QueueID] {
        queues.values.filter { $0.held.messages > 0 || $0.fetch != nil }.map(\.id)
            .sorted { $0.tenant < $1.tenant }
    }

    package func queue(of tenant: TenantName) -> QueueID? { queues[tenant]?.id }

    package func isHolding(_ receipt: QueueReceipt) -> Bool { receipts[receipt.sequence] != nil }

    package func isHolding(_ id: QueueID) -> Bool { queues[id.tenant]?.held.messages ?? 0 > 0 }

    // MARK: Reading

    /// Notes a queue that has messages. A listing may be older than what is known.
    package mutating func recordListed(_ backlog: TenantBacklog, of tenant: TenantName) {
        let id = QueueID(tenant: tenant, incarnation: backlog.incarnation)
        if let known = queues[tenant]?.id, known != id {
            guard known.incarnation < id.incarnation else { return }
            recordGone(known)
        }
        var queue =
            queues.removeValue(forKey: tenant)
            ?? Queue(id: id, cursor: max(backlog.oldestSequence, 1) - 1, newest: 0)
        queue.newest = max(queue.newest, backlog.newestSequence)
        queue.averageBytes = Int(clamping: backlog.bytes / UInt64(max(backlog.messages, 1))) + 1
        keep(queue)
    }

    /// Gives the next tenant its turn. One that is passed over waits to be listed again.
    package mutating func nextFetch(isPassedOver: (TenantName) -> Bool = { _ in false }) -> Fetch? {
        while fetches < Self.fetchesMax, used.messages < window.messages, used.bytes < window.bytes,
            let id = line.popFirst()
        {
            guard var queue = take(id) else { continue }
            queue.isInLine = false
            if isPassedOver(id.tenant) { queue.newest = queue.cursor }
            let fetch = mayFetch(queue) ? beginFetch(of: queue) : nil
            queue.fetch = fetch ?? queue.fetch
            keep(queue)
            if let fetch { return fetch }
        }
        return nil
    }

    /// Holds the fetched messages, given in order, and returns their receipts. Returns none if the
    /// tenant was withdrawn meanwhile. After a fetch without messages, which may have failed, the
    /// tenant waits for its next listing or acknowledgement.
    package mutating func recordFetched(_ entries: [QueueReceipt], by fetch: Fetch)
        -> [QueueReceipt]
    {
        fetches -= 1
        guard queues[fetch.queue.tenant]?.fetch?.number == fetch.number,
            var queue = take(fetch.queue)
        else { return [] }
        endFetch(of: &queue)
        let numbered = entries.map { entry in
            lastNumber += 1
            receipts[lastNumber] = (queue.id.tenant, entry.sequence)
            queue.cursor = entry.sequence
            add((1, entry.byteCount), to: &queue)
            return QueueReceipt(sequence: lastNumber, byteCount: entry.byteCount)
        }
        if entries.isEmpty, queue.isUnused { return [] }
        keep(queue, linesUp: !entries.isEmpty)
        return numbered
    }

    private func room(for queue: Queue) -> Amount {
        let share = max(window.messages / 2, 1) - queue.finished.count
        let allowance = isSearching ? nil : allowances[queue.id.tenant]
        return (
            min(share, allowance ?? .max) - queue.held.messages,
            max(window.bytes / 2, 1) - queue.held.bytes
        )
    }

    private func mayFetch(_ queue: Queue) -> Bool {
        let room = room(for: queue)
        return queue.hasUnread && queue.fetch == nil && room.messages > 0 && room.bytes > 0
    }

    private mutating func beginFetch(of queue: Queue) -> Fetch {
        let room = room(for: queue)
        let turn = max(window.messages / (line.count + fetches + 1), Self.turnMessagesMin)
        let messages = min(
            Int(clamping: queue.newest - queue.cursor), turn, InboxLimits.listPageMax,
            room.messages, window.messages - used.messages)
        let bytes = min(messages * queue.averageBytes, room.bytes, window.bytes - used.bytes)
        // A response has at least one message, whatever its size.
        let most = (messages: messages, bytes: max(bytes, queue.averageBytes))
        used = (used.messages + most.messages, used.bytes + most.bytes)
        fetches += 1
        lastNumber += 1
        return Fetch(queue: queue.id, first: queue.cursor + 1, most: most, number: lastNumber)
    }

    private mutating func endFetch(of queue: inout Queue) {
        guard let most = queue.fetch.take()?.most else { return }
        used = (used.messages - most.messages, used.bytes - most.bytes)
    }

    private mutating func add(_ amount: Amount, to queue: inout Queue) {
        queue.held = (queue.held.messages + amount.messages, queue.held.bytes + amount.bytes)
        used = (used.messages + amount.messages, used.bytes + amount.bytes)
    }

    // MARK: Finishing

    /// Ignores a receipt that is finished or withdrawn already.
    package mutating func finish(_ receipt: QueueReceipt) {
        guard let (tenant, sequence) = receipts.removeValue(forKey: receipt.sequence),
            var queue = queues.removeValue(forKey: tenant)
        else { return }
        add((-1, -receipt.byteCount), to: &queue)
        queue.finished.append(sequence)
        if let allowance = allowances[tenant] {
            allowances[tenant] = allowance < Self.allowanceMax ? allowance + 1 : nil
        }
        keep(queue)
    }

    package mutating func nextAcknowledgement() -> Acknowledgement? {
        while acknowledgements < Self.acknowledgementsMax, let id = acknowledgementLine.popFirst() {
            guard let queue = queues[id.tenant], queue.id == id else { continue }
            acknowledgements += 1
            let sequences = Array(queue.finished.prefix(InboxLimits.itemsPerCommandMax))
            return Acknowledgement(queue: id, sequences: sequences)
        }
        return nil
    }

    /// An acknowledgement that may not be applied is repeated after those of other tenants.
    package mutating func recordResult(of acknowledgement: Acknowledgement, isApplied: Bool) {
        acknowledgements -= 1
        guard var queue = take(acknowledgement.queue) else { return }
        let done = Set(isApplied ? acknowledgement.sequences : [])
        queue.finished.removeAll(where: done.contains)
        queue.isAcknowledging = false
        keep(queue)
    }

    // MARK: Withdrawing

    /// Gives up the held messages of a queue without removing them from it.
    package mutating func withdraw(_ id: QueueID) {
        guard var queue = take(id) else { return }
        endFetch(of: &queue)
        if queue.held.messages > 0 {
            let numbers = receipts.filter { $0.value.tenant == id.tenant }.keys
            for number in numbers { receipts[number] = nil }
            withdrawn.formUnion(numbers)
            add((-queue.held.messages, -queue.held.bytes), to: &queue)
        }
        queue.isWithdrawn = true
        keep(queue)
    }

    /// Notes that the destination has refused a message. A tenant that holds far more than the
    /// smallest allowance is withdrawn if one with few refusals waits. Returns whether it is.
    @discardableResult
    package mutating func recordRefusal(of tenant: TenantName) -> Bool {
        let allowance = max((allowances[tenant] ?? Self.allowanceMax) / 2, Self.allowanceMin)
        allowances[tenant] = allowance
        let most = 2 * Self.allowanceMin
        guard !isSearching, allowance == Self.allowanceMin, let queue = queues[tenant],
            queue.held.messages > most,
            queues.contains(where: { allowances[$0.key] ?? .max > most && $0.value.hasMessages })
        else { return false }
        withdraw(queue.id)
        return true
    }

    /// Withdraws a tenant after a failure. It begins again with one message, the possible cause.
    package mutating func restart(_ tenant: TenantName) {
        allowances[tenant] = 1
        if let id = queue(of: tenant) { withdraw(id) }
    }

    /// Forgets a queue that no longer exists, with all that was read from it.
    package mutating func recordGone(_ id: QueueID) {
        withdraw(id)
        _ = take(id)
    }

    /// The numbers of the receipts whose messages must no longer be sent.
    package mutating func takeWithdrawn() -> Set<UInt64> { exchange(&withdrawn, with: []) }

    // MARK: Records

    private mutating func take(_ id: QueueID) -> Queue? {
        queues[id.tenant]?.id == id ? queues.removeValue(forKey: id.tenant) : nil
    }

    /// Puts a record back, and into the lines in which it belongs, or forgets it. Without a record,
    /// a queue is read from its oldest message.
    private mutating func keep(_ record: consuming Queue, linesUp: Bool = true) {
        var queue = consume record
        if !queue.finished.isEmpty, !exchange(&queue.isAcknowledging, with: true) {
            acknowledgementLine.append(queue.id)
        }
        if linesUp, mayFetch(queue), !exchange(&queue.isInLine, with: true) {
            line.append(queue.id)
        }
        if queue.hasUnread || !queue.isUnused { queues[queue.id.tenant] = queue }
    }
}
