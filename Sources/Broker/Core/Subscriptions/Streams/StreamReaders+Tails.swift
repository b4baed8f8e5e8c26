import Base
import Inbox

/// Follows the ends of partitions for the subscriptions that have read everything.
///
/// ```
///   watch -> new messages -> do their keys concern anybody? -- no --> skip them -> watch
///                                     | yes
///                             read them once -> hand each subscription its matches -> watch
/// ```
extension StreamReaders {
    /// What one page of a tail hands out in a turn. Further subscriptions read for themselves, as
    /// their tenant's window allows.
    private static var handedReadersMax: Int { 128 }
    private static var handedMessagesMax: Int { 4_096 }

    /// Parks the subscription if its last page has reached the end of the partition.
    func parkIfAtEnd(_ subscription: StreamSubscription) {
        let partition = subscription.reader.current
        guard subscription.reader.isAtEnd(of: partition), subscription.tails[partition] == nil,
            subscription.phase != .ended
        else { return }
        let name = subscription.reader.name(of: partition)
        let tail = tails[name] ?? PartitionTail(name, partition: partition)
        let wasEmpty = tail.isEmpty
        guard tail.park(subscription) else { return subscription.reader.resume(partition) }
        tails[name] = tail
        if wasEmpty { watch(tail) }
    }

    func wakeAll(_ tail: PartitionTail) {
        for one in tail.releaseAll() where one.phase == .idle { schedule(one) }
    }

    /// If the query fails, the next tick sends another.
    func watch(_ tail: PartitionTail) {
        guard !tail.isEmpty, !tail.isReading else { return }
        let query = StreamTail(
            tail.name, offset: tail.offset, worker: services.address,
            serial: UInt32(truncatingIfNeeded: nextSerial()))
        _ = send(.streamTail(query), to: tail.name) { [self, offset = tail.offset] in
            tailUpdated(tail, from: offset, $0)
        }
    }

    private func tailUpdated(_ tail: PartitionTail, from offset: UInt64, _ result: [UInt8]) {
        guard offset == tail.offset, !tail.isEmpty, !tail.isReading else { return }
        guard let update = StreamUpdate.decode(result) else {
            if InboxResult.status(of: result) == .noSession { wakeAll(tail) }
            return
        }
        guard update.end != offset else { return }
        if let tags = update.tags, !tail.mayMatch(tags) {
            tail.skip(to: update.end)
            return watch(tail)
        }
        // The tail is far behind, and the index finds the messages of a key sooner.
        if update.tags == nil, tail.isKeyed { return wakeAll(tail) }
        var read = StreamRead(tail.name, offset: offset)
        read.now = services.messageTime
        tail.isReading = send(.streamRead(read), to: tail.name) { [self] in
            tailRead(tail, from: offset, .decode($0))
        }
    }

    private func tailRead(_ tail: PartitionTail, from offset: UInt64, _ page: StreamPage?) {
        tail.isReading = false
        guard let page else { return }
        guard offset == tail.offset else { return watch(tail) }
        guard !page.hasGap, page.erasures.isEmpty, let matches = tail.release(matching: page) else {
            return wakeAll(tail)
        }
        watch(tail)
        var readersLeft = Self.handedReadersMax
        var messagesLeft = Self.handedMessagesMax
        for (subscription, items) in matches where subscription.phase == .idle {
            let next = subscription.reader.cursor.offsets[tail.partition]
            guard readersLeft > 0, messagesLeft > 0, next < page.next,
                let session = services.find(subscription.session)
            else {
                schedule(subscription)
                continue
            }
            readersLeft -= 1
            messagesLeft -= items.count
            subscription.phase = .busy
            subscription.reader.expectPage(of: tail.partition)
            let unread = items.filter { page.items[$0].offset >= next }
            deliver(page.selecting(unread), subscription, session)
        }
    }
}
