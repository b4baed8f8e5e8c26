import Base
import RangeAPI

/// The owner of each client ID in the range, whether or not its session is persistent. This state
/// exists only on the leader and is not replicated.
///
/// ```
///   free --claim--> owned --another claim--> evicting (eviction sent, claimants wait)
///     ^               |                         |
///     +---released----+                         +--released--> owned by the next claimant
/// ```
/// A client ID has at most one owner at a time: a claim is granted only after the previous owner
/// has released the ID. The wait queue is bounded by `InboxLimits.claimsWaitingMax`, and a
/// displaced claimant is notified. Each owner takes about 45 bytes, plus its client ID and
/// principal, which are stored together in an arena.
///
/// The owners on a fenced node are *lost*: they own nothing, have no claimants, and are removed in
/// steps or at their next lookup.
struct OwnerTable: ~Copyable {
    /// One owner. It is kept to 32 bytes because every connected client needs one.
    struct Owner: BitwiseCopyable {
        var token: UInt64
        var epoch: UInt64
        /// Handle of client id and principal in `names`; 0 if both are empty.
        var name: UInt32
        var clientCount: UInt16
        var principalCount: UInt16
        var tenant: UInt32
        /// Index in `addresses`.
        var address: UInt16
        /// Whether claimants are waiting for this owner to release the client ID.
        var isEvicted = false
    }

    /// A claimant in the wait queue.
    struct Waiter {
        var ticket: QueryTicketNumber
        var address: WorkerAddress
        var token: UInt64
        var principal: [UInt8]
    }

    /// The raw value of a query's ticket.
    typealias QueryTicketNumber = UInt64

    private var slab = Slab<Owner>()
    private var names = BlockArena()
    private var table = IndexTable()
    private let hash: TableHash
    private var addresses: [(address: WorkerAddress, isLost: Bool)] = []
    /// The next cell to check for a lost owner. Nil if there is none.
    private var sweepPosition: Int?
    /// The number of owners of each tenant, by the tenant's number.
    private var tenantCounts: [Int32] = []
    /// Which cells are in use, for iteration.
    private var used: [Bool] = []
    /// The waiting claimants, by the index of the current owner. No result may depend on this
    /// dictionary's iteration order.
    private var lines: [Int32: [Waiter]] = [:]
    var earlyPushes = EarlyPushes()

    init(hash: TableHash) { self.hash = hash }

    var count: Int { slab.count }
    var byteCount: Int {
        slab.byteCount + names.touchedBytes + table.byteCount + used.capacity
    }

    subscript(index: Int32) -> UnsafeMutablePointer<Owner> { slab[pointer: index] }

    func clientID(_ index: Int32) -> UnsafeRawBufferPointer {
        let owner = slab[pointer: index]
        return part(owner.pointee.name, 0, Int(owner.pointee.clientCount))
    }

    func principal(_ index: Int32) -> UnsafeRawBufferPointer {
        let owner = slab[pointer: index]
        return part(
            owner.pointee.name, Int(owner.pointee.clientCount), Int(owner.pointee.principalCount))
    }

    private func part(_ name: UInt32, _ offset: Int, _ count: Int) -> UnsafeRawBufferPointer {
        guard count > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        return UnsafeRawBufferPointer(start: names[name] + offset, count: count)
    }

    private mutating func makeName(
        _ clientID: UnsafeRawBufferPointer, _ principal: [UInt8]
    ) -> UInt32 {
        let count = clientID.count + principal.count
        guard count > 0 else { return 0 }
        let name = names.allocate(count)
        let target = UnsafeMutableRawBufferPointer(start: names[name], count: count)
        target.copyMemory(from: clientID)
        principal.withUnsafeBytes {
            UnsafeMutableRawBufferPointer(rebasing: target[clientID.count...]).copyMemory(from: $0)
        }
        return name
    }

    private mutating func freeName(_ index: Int32) {
        let owner = slab[pointer: index].pointee
        guard owner.name != 0 else { return }
        names.free(owner.name, Int(owner.clientCount) + Int(owner.principalCount))
    }

    func address(of index: Int32) -> WorkerAddress {
        addresses[Int(slab[pointer: index].pointee.address)].address
    }

    private func tag(_ tenant: UInt32, _ clientID: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: hash.hash(clientID, salt: UInt64(tenant) &+ 1))
    }

    func find(_ tenant: UInt32, _ clientID: UnsafeRawBufferPointer) -> Int32 {
        table.find(tag(tenant, clientID)) { index in
            let owner = slab[pointer: index]
            return owner.pointee.tenant == tenant && equal(self.clientID(index), clientID)
        }
    }

    mutating func insert(
        tenant: UInt32, clientID: UnsafeRawBufferPointer, principal: [UInt8],
        address: WorkerAddress,
        token: UInt64, epoch: UInt64
    ) -> Int32 {
        let addressNumber = number(of: address)
        let index = slab.insert(
            Owner(
                token: token, epoch: epoch, name: makeName(clientID, principal),
                clientCount: UInt16(clientID.count), principalCount: UInt16(principal.count),
                tenant: tenant, address: addressNumber))
        table.insert(tag(tenant, clientID), index)
        while used.count <= Int(index) { used.append(false) }
        used[Int(index)] = true
        while tenantCounts.count <= Int(tenant) { tenantCounts.append(0) }
        tenantCounts[Int(tenant)] += 1
        return index
    }

    private mutating func number(of address: WorkerAddress) -> UInt16 {
        if let known = addresses.firstIndex(where: { $0.address == address && !$0.isLost }) {
            return UInt16(known)
        }
        if sweepPosition == nil, let unused = addresses.firstIndex(where: { $0.isLost }) {
            addresses[unused] = (address, false)
            return UInt16(unused)
        }
        invariant(addresses.count < 0xFFFF, "owner table exceeds 65,535 distinct loop addresses")
        addresses.append((address, false))
        return UInt16(addresses.count - 1)
    }

    /// Makes another connection the owner in the same cell.
    mutating func replace(
        _ index: Int32, principal: [UInt8], address: WorkerAddress, token: UInt64, epoch: UInt64
    ) {
        let number = number(of: address)
        let owner = slab[pointer: index]
        if !principal.withUnsafeBytes({ equal($0, self.principal(index)) }) {
            rename(index, principal)
        }
        owner.pointee.address = number
        owner.pointee.token = token
        owner.pointee.epoch = epoch
        owner.pointee.isEvicted = false
    }

    private mutating func rename(_ index: Int32, _ principal: [UInt8]) {
        // Copy the client ID first, because its storage is about to be freed.
        let clientID = [UInt8](clientID(index))
        freeName(index)
        let name = clientID.withUnsafeBytes { makeName($0, principal) }
        slab[pointer: index].pointee.name = name
        slab[pointer: index].pointee.principalCount = UInt16(principal.count)
    }

    mutating func remove(_ index: Int32) {
        table.remove(tag(slab[pointer: index].pointee.tenant, clientID(index)), index)
        freeName(index)
        lines[index] = nil
        used[Int(index)] = false
        let owner = slab.remove(index)
        tenantCounts[Int(owner.tenant)] -= 1
    }

    /// Removes all owners and their references to tenants, without visiting them.
    mutating func removeAll(_ tenants: inout TenantTable) {
        for (tenant, count) in tenantCounts.enumerated() where count > 0 {
            tenants.release(UInt32(tenant), count: count)
        }
        let (pushes, hash) = (earlyPushes, hash)
        self = OwnerTable(hash: hash)
        earlyPushes = pushes
    }

    /// Appends a claimant to the wait queue. Returns the tickets that stop waiting and need a
    /// response: `repeated` is an earlier query from the same connection, and `pushed` is the
    /// oldest claimant of a full queue.
    mutating func wait(for index: Int32, _ waiter: Waiter) -> (repeated: UInt64?, pushed: UInt64?) {
        var line = lines[index] ?? []
        var repeated: UInt64?
        var pushed: UInt64?
        if let same = line.firstIndex(where: {
            $0.token == waiter.token && $0.address == waiter.address
        }) {
            repeated = line[same].ticket
            line[same].ticket = waiter.ticket
            CoverageMark.claimRepeated.reach()
        } else {
            line.append(waiter)
            if line.count > InboxLimits.claimsWaitingMax { pushed = line.removeFirst().ticket }
        }
        lines[index] = line
        slab[pointer: index].pointee.isEvicted = true
        return (repeated, pushed)
    }

    /// Removes the matching claimants from all wait queues and returns their tickets, sorted.
    mutating func removeWaiters(where isRemoved: (Waiter) -> Bool) -> [QueryTicketNumber] {
        let gone = lines.values.flatMap { $0.filter(isRemoved) }
        lines = lines.mapValues { $0.filter { !isRemoved($0) } }.filter { !$0.value.isEmpty }
        return gone.map(\.ticket).sorted()
    }

    /// Dequeues the next waiting claimant, and reports whether more are waiting.
    mutating func nextWaiter(_ index: Int32) -> (waiter: Waiter, hasMore: Bool)? {
        guard var line = lines[index], !line.isEmpty else { return nil }
        let waiter = line.removeFirst()
        lines[index] = line.isEmpty ? nil : line
        return (waiter, !line.isEmpty)
    }

    /// Every owner's index is below this.
    var cellCount: Int32 { Int32(used.count) }

    /// Whether a cell has an owner that is not lost.
    func isUsed(_ index: Int32) -> Bool {
        guard used[Int(index)] else { return false }
        return !isLost(index)
    }

    // MARK: Fenced nodes

    var mayHaveLost: Bool { sweepPosition != nil }

    func isLost(_ index: Int32) -> Bool {
        addresses[Int(slab[pointer: index].pointee.address)].isLost
    }

    /// Marks the owners on a node as lost. Returns those with claimants, which the caller must
    /// release at once.
    mutating func lose(_ node: NodeID) -> [Int32] {
        for number in addresses.indices {
            guard addresses[number].address.node == node, !addresses[number].isLost else {
                continue
            }
            addresses[number].isLost = true
            CoverageMark.ownersFenced.reach()
            sweepPosition = 0
        }
        var claimed: [Int32] = []
        for index in lines.keys where isLost(index) { claimed.append(index) }
        return claimed.sorted()
    }

    /// Runs one step of the removal of lost owners.
    mutating func removeLost(_ tenants: inout TenantTable) {
        guard let start = sweepPosition else { return }
        let end = min(used.count, start + InboxLimits.scannedPerApply)
        for cell in start..<end {
            guard used[cell], isLost(Int32(cell)) else { continue }
            tenants.release(slab[pointer: Int32(cell)].pointee.tenant)
            remove(Int32(cell))
        }
        sweepPosition = end < used.count ? end : nil
    }

    func checkInvariants(_ findings: inout Findings) {
        findings.expectCount(count, is: used.count { $0 }, "owners")
        findings.expectCount(Int(tenantCounts.reduce(0, +)), is: count, "the tenants' owners")
        for index in 0..<cellCount where isUsed(index) {
            let found = find(self[index].pointee.tenant, clientID(index))
            findings.expect(found == index, "An owner is not the one that its client ID finds.")
        }
        for index in lines.keys {
            findings.expect(used[Int(index)], "Claimants wait for a client ID that has no owner.")
        }
    }
}
