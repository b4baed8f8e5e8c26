import Base
import Policy
import SinkRuntime

/// The requests that wait on this node for the reply of a device. They need no `RequestSlots`.
///
/// ```
///   entry          from the request's head until its connection closes, is reused or idles
///   request bytes  from the request's head until the response
///   reply bytes    from the reply until the socket has taken the response
/// ```
/// Shared by all listeners and threads, and bounded by `RequestLimits`. Invariant: an owner gets
/// more of a resource only while it holds less than three times what is free. It can therefore take
/// three quarters at most, and the largest owners are refused first.
final class RequestTable: Sendable {
    /// Whom an entry is counted against. A key without a tenant pays until the body names one.
    enum Owner: Hashable, Sendable {
        case tenant(TenantName)
        case key(String)
    }

    /// The use of one resource. Has no entry for an owner without use.
    private struct Use {
        private static let heldPerFree = 3

        private(set) var total = 0
        private var byOwner: [Owner: Int] = [:]

        /// `besides` is what the owner holds without being counted here.
        func hasRoom(for owner: Owner, besides: Int = 0, capacity: Int) -> Bool {
            byOwner[owner, default: 0] + besides < Self.heldPerFree * (capacity - total - besides)
        }

        mutating func add(_ amount: Int, for owner: Owner) {
            total += amount
            let held = byOwner[owner, default: 0] + amount
            byOwner[owner] = held > 0 ? held : nil
        }
    }

    private struct Entry {
        var owner: Owner
        let requestCapacity: Int
        var requestBytes = 0
        var replyBytes = 0
        var isOpen = true
    }

    private struct State {
        var entries: [UInt64: Entry] = [:]
        var lastID: UInt64 = 0
        var openCount = 0
        var count = Use()
        var requestBytes = Use()
        var replyBytes = Use()
        /// The connections without an entry that have borrowed a descriptor, and their memory.
        var loans = 0
        var loanBytes = 0

        /// They need no key, so they get half of the free descriptors, rounded up.
        func loansMax(room: Int) -> Int {
            let free = max(0, room - count.total)
            return free - free / 2
        }

        /// Removes an entry from the totals, and returns it.
        mutating func take(_ id: UInt64) -> Entry? {
            let entry = entries.removeValue(forKey: id)
            if let entry { add(entry, times: -1) }
            return entry
        }

        mutating func put(_ entry: Entry, _ id: UInt64) {
            entries[id] = entry
            add(entry, times: 1)
        }

        private mutating func add(_ entry: Entry, times sign: Int) {
            count.add(sign, for: entry.owner)
            requestBytes.add(sign * entry.requestBytes, for: entry.owner)
            replyBytes.add(sign * entry.replyBytes, for: entry.owner)
            if entry.isOpen { openCount += sign }
        }
    }

    /// A message is in memory as bytes and as JSON.
    private static let copies = 2

    let limits: RequestLimits
    let replies = ReplyRouter()
    let turns: PublishTurns
    private let state = Guarded(State())

    init(_ limits: RequestLimits) {
        self.limits = limits
        turns = PublishTurns(limits)
    }

    /// The requests that have no response yet.
    var openCount: Int { state.withLock { $0.openCount } }

    private var entryCapacity: Int {
        min(max(limits.descriptorRoom(), limits.entriesMin), limits.entriesMax)
    }

    /// Lends a descriptor and memory to a connection, if there is room.
    func addLoan(bytes: Int) -> Bool {
        let room = limits.descriptorRoom()
        return state.withLock { state in
            guard state.loans < state.loansMax(room: room),
                state.loanBytes + bytes <= limits.loanBytesMax
            else { return false }
            state.loans += 1
            state.loanBytes += bytes
            limits.reportRecallableDescriptors(state.loans)
            return true
        }
    }

    /// True if MQTT clients or entries have taken the room that was lent.
    var hasTooManyLoans: Bool {
        let room = limits.descriptorRoom()
        return state.withLock { $0.loans > $0.loansMax(room: room) }
    }

    func removeLoan(bytes: Int) {
        state.withLock { state in
            state.loans -= 1
            state.loanBytes -= bytes
            limits.reportRecallableDescriptors(state.loans)
        }
    }

    /// Returns nil if the caller may have no more entries. An owner that is alone always has room
    /// for two bodies of `bodyBytesMax`.
    func add(_ caller: Caller, bodyBytesMax: Int) -> WaitingRequest? {
        let owner = caller.tenant.map(Owner.tenant) ?? .key(caller.name)
        let bytesMax = max(limits.requestBytesMax, 4 * Self.copies * bodyBytesMax)
        let capacity = entryCapacity
        let id = state.withLock { state -> UInt64? in
            guard state.count.hasRoom(for: owner, capacity: capacity) else { return nil }
            state.lastID += 1
            state.put(Entry(owner: owner, requestCapacity: bytesMax), state.lastID)
            limits.reportDescriptors(state.count.total)
            return state.lastID
        }
        return id.map { WaitingRequest($0, of: owner, in: self) }
    }

    /// Counts more of the HTTP request. Returns false if there is no room for it.
    func receive(_ byteCount: Int, _ id: UInt64) -> Bool {
        update(id) { entry, others in
            guard
                others.requestBytes.hasRoom(
                    for: entry.owner, besides: entry.requestBytes, capacity: entry.requestCapacity)
            else { return false }
            entry.requestBytes += Self.copies * byteCount
            return true
        }
    }

    /// Counts the entry against the tenant of its command. Returns false if that has no room.
    func assign(_ id: UInt64, to tenant: TenantName) -> Bool {
        let (owner, capacity) = (Owner.tenant(tenant), entryCapacity)
        return update(id) { entry, others in
            guard entry.owner != owner else { return true }
            guard others.count.hasRoom(for: owner, capacity: capacity),
                others.requestBytes.hasRoom(for: owner, capacity: entry.requestCapacity)
            else { return false }
            entry.owner = owner
            return true
        }
    }

    /// Counts a reply. Returns false if there is no room for it yet.
    func holdReply(of byteCount: Int, _ id: UInt64) -> Bool {
        update(id) { entry, others in
            guard others.replyBytes.hasRoom(for: entry.owner, capacity: limits.replyBytesMax) else {
                return false
            }
            entry.replyBytes = Self.copies * byteCount
            return true
        }
    }

    /// Records the response. Its reply stays counted unless the socket has taken it.
    func respond(_ id: UInt64, isWritten: Bool) {
        _ = update(id) { entry, _ in
            entry.isOpen = false
            entry.requestBytes = 0
            if isWritten { entry.replyBytes = 0 }
            return true
        }
    }

    func remove(_ id: UInt64) {
        state.withLock { state in
            _ = state.take(id)
            limits.reportDescriptors(state.count.total)
        }
    }

    /// Calls `body` with an entry, and with the state without that entry.
    private func update(_ id: UInt64, _ body: (inout Entry, State) -> Bool) -> Bool {
        state.withLock { state in
            guard var entry = state.take(id) else { return false }
            let result = body(&entry, state)
            state.put(entry, id)
            return result
        }
    }
}
