/// Decides whether a stored queue takes a message. The inbox, `why` and imports all ask it.
///
/// Replicas apply old logs with this rule, so a change of a verdict needs a cluster version.
///
/// ```
///   limits, the tenant's budget      0 is no limit
///     -> doubled                     while expired messages may be among those counted
///     -> plus the headroom           if the publisher can be made to wait
///     -> lifted                      before version 9: defaults, for a connected subscriber
///   the message fits: store          otherwise the policy decides: displace or refuse
/// ```
package enum QueueAdmission {
    /// What a queue holds, without the messages that its subscriber may not read. QoS 0 is counted
    /// separately against the same limit, so it never displaces an acknowledged message.
    package struct Backlog: Sendable {
        var reliableMessages: UInt64
        var qos0Messages: UInt64
        var bytes: UInt64
        /// Whether a sweep has yet to find out how many of the messages have expired.
        package var mayHideExpired = false

        package init(reliableMessages: UInt64, qos0Messages: UInt64, bytes: UInt64) {
            self.reliableMessages = reliableMessages
            self.qos0Messages = qos0Messages
            self.bytes = bytes
        }
    }

    /// What happens to the message.
    package enum Action: Equatable, Sendable {
        case store
        /// Drop the oldest messages until the queue, with the new one, is within these limits.
        case displace(QueueCapacity)
        case refuse(InsertOutcome)
    }

    /// `backlog` is nil if the queue was never used. `terms` is nil in a format 1 log. `mayGrow`
    /// is evaluated only for a full queue, because the message path should not pay for it.
    @inline(__always)
    package static func verdict(
        size: UInt32, _ options: DeliveryOptions, _ terms: InsertTerms?, limits: QueueLimits,
        backlog: Backlog?, isConnected: Bool, mayGrow: @autoclosure () -> Bool
    ) -> Action {
        let size = UInt64(size)
        var capacity = QueueCapacity(
            limits, isConnected: isConnected, terms?.backlogBytesMax, terms?.tenantLevel)
        if backlog?.mayHideExpired == true { capacity.allowForExpired() }
        if canDelay(options, terms, isConnected: isConnected) { capacity.addHeadroom() }
        if let terms, let backlog, options.qos > 0, isConnected {
            let isLong = terms.mayOutgrowMessages && backlog.reliableMessages >= capacity.messages
            let isLarge = terms.mayOutgrowBytes && backlog.bytes + size > capacity.bytes
            let grows = (isLong || isLarge) && mayGrow()
            if grows, isLong { capacity.messages = QueueCapacity.unlimitedMessages }
            if grows, isLarge { capacity.bytes = QueueCapacity.unlimitedBytes }
        }
        // A group's message that moves into a member's queue frees its space in the group's.
        if capacity.isClosed || terms?.tenantLevel == .beyondLimit && !options.sparesOthers {
            return .refuse(.droppedOverBudget)
        }
        guard let backlog else {
            return size > capacity.bytes ? .refuse(.droppedFullBytes) : .store
        }
        return action(size, options, limits, backlog, capacity)
    }

    /// Whether the publisher can be made to wait for this receiver.
    @inline(__always)
    static func canDelay(
        _ options: DeliveryOptions, _ terms: InsertTerms?, isConnected: @autoclosure () -> Bool
    ) -> Bool {
        guard let terms, terms.isAwaited, options.qos > 0, terms.limits.policy == .backpressure
        else { return false }
        return terms.holdsWhenFull || isConnected()
    }

    @inline(__always)
    private static func action(
        _ size: UInt64, _ options: DeliveryOptions, _ limits: QueueLimits, _ backlog: Backlog,
        _ capacity: QueueCapacity
    ) -> Action {
        if backlog.bytes > capacity.budgetBytes { return .refuse(.droppedOverBudget) }
        let isQoS0 = options.qos == 0
        let count = isQoS0 ? backlog.qos0Messages : backlog.reliableMessages
        let isLong = count >= capacity.messages
        let isLarge = backlog.bytes + size > capacity.bytes
        if !isLong, !isLarge { return .store }
        let policy: QueuePolicy =
            options.sparesOthers
            ? .dropNewest
            : isQoS0 ? (limits.dropsOldestQoS0 ? .dropOldest : .dropNewest) : limits.policy
        switch policy {
        case .dropNewest, .backpressure, .disconnect:
            return .refuse(isLong ? .droppedFullMessages : .droppedFullBytes)
        case .reject: return .refuse(.rejected)
        case .dropOldest:
            // Emptying the queue would not help a message that is larger than all of it.
            guard size <= capacity.bytes else { return .refuse(.droppedFullBytes) }
            return .displace(capacity)
        }
    }

    /// Whether a QoS 1 message finds the limits reached, before any headroom or growth.
    package static func isFull(_ limits: QueueLimits, messages: Int, bytes: Int, adding size: Int)
        -> Bool
    {
        let backlog = Backlog(
            reliableMessages: UInt64(clamping: messages), qos0Messages: 0,
            bytes: UInt64(clamping: bytes))
        return verdict(
            size: UInt32(clamping: size), DeliveryOptions(qos: 1), nil, limits: limits,
            backlog: backlog, isConnected: false, mayGrow: false
        ) != .store
    }
}
