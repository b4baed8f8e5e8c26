import Base

/// The variable-length data of a session in one allocation: names, login, will and subscriptions.
///
/// ```
///   client id | principal | login | WillState | PackedSubscriptions or SubscriptionPages
/// ```
/// The allocation has the exact size, and moves when that changes. Subscriptions move to pages, of
/// which it holds a reference, once they exceed `PackedSubscriptions.bytesMax`. Those of most
/// sessions never do.
struct SessionBytes: ~Copyable {
    private typealias PagesReference = Unmanaged<SubscriptionPages>

    /// Which of the optional parts the allocation has.
    private struct Layout: OptionSet {
        let rawValue: UInt8
        static var will: Layout { Layout(rawValue: 1) }
        static var pages: Layout { Layout(rawValue: 2) }
    }

    private var base: UnsafeMutableRawPointer?
    private var clientCount: UInt16
    private var principalCount: UInt16
    private var subscriptionBytes: UInt16 = 0
    private var loginCount: UInt8 = 0
    private var layout: Layout = []

    init(clientID: UnsafeRawBufferPointer) {
        clientCount = UInt16(clientID.count)
        principalCount = 0
        base = clientID.count == 0 ? nil : .allocate(byteCount: clientID.count, alignment: 8)
        if let start = clientID.baseAddress, clientID.count > 0 {
            base?.copyMemory(from: start, byteCount: clientID.count)
        }
    }

    deinit {
        pagesReference?.release()
        base?.deallocate()
    }

    private var loginOffset: Int { Int(clientCount) + Int(principalCount) }
    private var willOffset: Int { loginOffset + Int(loginCount) }
    private var willCount: Int { layout.contains(.will) ? MemoryLayout<WillState>.size : 0 }
    private var hasPages: Bool { layout.contains(.pages) }
    private var head: Int { willOffset + willCount }
    private var usedBytes: Int { head + Int(subscriptionBytes) }
    /// Bytes of the allocation and of the pages.
    var byteCount: Int { usedBytes + (pages?.byteCount ?? 0) }

    private func part(_ offset: Int, _ count: Int) -> UnsafeRawBufferPointer {
        guard let base, count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        return UnsafeRawBufferPointer(start: base + offset, count: count)
    }

    var clientID: UnsafeRawBufferPointer { part(0, Int(clientCount)) }
    var principal: UnsafeRawBufferPointer { part(Int(clientCount), Int(principalCount)) }
    /// See `AttachCommand.login`.
    var login: UnsafeRawBufferPointer { part(loginOffset, Int(loginCount)) }
    /// Valid if there are no `pages`.
    private var packed: PackedSubscriptions {
        PackedSubscriptions(bytes: part(head, Int(subscriptionBytes)))
    }

    private var pagesReference: PagesReference? {
        hasPages ? base?.loadUnaligned(fromByteOffset: head, as: PagesReference.self) : nil
    }

    /// Nil if the session has few subscriptions.
    var pages: SubscriptionPages? { pagesReference?.takeUnretainedValue() }

    /// Replaces `count` bytes at `offset` with `bytes`, which must not point into this allocation.
    private mutating func splice(
        _ offset: Int, _ count: Int, _ bytes: UnsafeRawBufferPointer
    ) {
        let total = usedBytes
        let size = total - count + bytes.count
        let moves = size != total
        let old = base
        if moves { base = size == 0 ? nil : .allocate(byteCount: size, alignment: 8) }
        if let base {
            if let old {
                if moves { base.copyMemory(from: old, byteCount: offset) }
                (base + offset + bytes.count).copyMemory(
                    from: old + offset + count, byteCount: total - offset - count)
            }
            if let start = bytes.baseAddress, bytes.count > 0 {
                (base + offset).copyMemory(from: start, byteCount: bytes.count)
            }
        }
        if moves { old?.deallocate() }
    }

    mutating func setPrincipal(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes {
            if equal($0, principal) { return }
            splice(Int(clientCount), Int(principalCount), $0)
            principalCount = UInt16($0.count)
        }
    }

    /// A longer login counts as unknown.
    static var loginBytesMax: Int { Int(UInt8.max) }

    mutating func setLogin(_ bytes: [UInt8]) {
        (bytes.count > Self.loginBytesMax ? [] : bytes).withUnsafeBytes {
            if equal($0, login) { return }
            splice(loginOffset, Int(loginCount), $0)
            loginCount = UInt8($0.count)
        }
    }

    /// Add and remove it with `InboxMachine.setWill`, which charges the tenant.
    var will: WillState? {
        get {
            guard layout.contains(.will) else { return nil }
            return base?.loadUnaligned(fromByteOffset: willOffset, as: WillState.self)
        }
        set {
            if let newValue {
                withUnsafeBytes(of: newValue) { splice(willOffset, willCount, $0) }
                layout.insert(.will)
            } else if layout.contains(.will) {
                splice(willOffset, willCount, part(0, 0))
                layout.remove(.will)
            }
        }
    }

    /// `range` is relative to the start of the subscriptions.
    private mutating func replace(_ range: Range<Int>, with bytes: UnsafeRawBufferPointer) {
        splice(head + range.lowerBound, range.count, bytes)
        subscriptionBytes = UInt16(Int(subscriptionBytes) - range.count + bytes.count)
    }

    func subscription(_ filter: [UInt8]) -> StoredSubscription? {
        if let pages { pages.subscription(filter) } else { packed.subscription(filter) }
    }

    func hasSubscription(_ filter: [UInt8]) -> Bool {
        if let pages { pages.contains(filter) } else { !packed.range(of: filter).isEmpty }
    }

    /// Calls `body` with each subscription after the first `skip`, in filter order, until it
    /// returns false.
    func forEachSubscription(skipping skip: Int = 0, _ body: (StoredSubscription) -> Bool) {
        if let pages { return pages.forEach(skipping: skip, body) }
        packed.forEach(from: packed.offset(skipping: skip), body)
    }

    /// Adds a subscription, or replaces the one with the same filter.
    mutating func putSubscription(_ subscription: StoredSubscription) {
        let size = PackedSubscriptions.headBytes + subscription.filter.count
        if !hasPages, Int(subscriptionBytes) + size > PackedSubscriptions.bytesMax { moveToPages() }
        if let pages { return pages.put(subscription) }
        let old = packed.range(of: subscription.filter)
        PackedSubscriptions.pack(subscription).withSpan { record in
            record.withUnsafeBytes { replace(old, with: $0) }
        }
    }

    private mutating func moveToPages() {
        let pages = SubscriptionPages()
        packed.forEach(from: 0) {
            pages.put($0)
            return true
        }
        let all = 0..<Int(subscriptionBytes)
        withUnsafeBytes(of: PagesReference.passRetained(pages)) { replace(all, with: $0) }
        layout.insert(.pages)
    }

    mutating func removeSubscription(_ filter: [UInt8]) {
        guard let pages else { return replace(packed.range(of: filter), with: part(0, 0)) }
        pages.remove(filter)
        if pages.isEmpty { removeSubscriptions() }
    }

    mutating func removeSubscriptions() {
        pagesReference?.release()
        layout.remove(.pages)
        replace(0..<Int(subscriptionBytes), with: part(0, 0))
    }
}
