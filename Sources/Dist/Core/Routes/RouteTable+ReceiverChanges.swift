import Base
import RangeAPI

/// Adding and removing receivers, and sweeping those of fenced epochs.
extension RouteTable {
    mutating func addReceiver(
        _ item: RouteItem, to head: UnsafeMutablePointer<UInt32>
    ) -> Outcome {
        guard let groupKind = item.groupKind else {
            let plain = plainSlot(head)
            return item.isStored ? addStored(item, plain) : addTransient(item, plain)
        }
        let kind = groupKind.rawValue + 2
        let groups = makeGroupsSlot(head)
        var group = findGroup(groups.pointee, kind, item.group)
        if group == 0 {
            guard item.membersMax > 0 else {
                dropEmptyPair(head)
                return Outcome(code: .groupFull)
            }
            group = arena.allocate(Block.groupName + item.group.count)
            arena[group].storeBytes(of: kind, toByteOffset: Block.kind, as: UInt8.self)
            setWord(group, Block.members, 0)
            setWord(group, Block.memberCount, 0)
            store(item.group, group, countAt: Block.count, at: Block.groupName)
            let wasChain = groups.pointee & Self.tableBit == 0
            setInsert(groups, group, groupHash(kind, item.group))
            // The chain has become a table, which reorders the groups. A page may have ended within
            // that chain, so invalidate all cursors.
            if wasChain, groups.pointee & Self.tableBit != 0 { layoutNumber &+= 1 }
        }
        return addMember(item, group)
    }

    private mutating func addMember(_ item: RouteItem, _ group: UInt32) -> Outcome {
        let members = slot(group, Block.members)
        let count = word(group, Block.memberCount)
        if item.isStored {
            if isFull(group, item.membersMax), findStored(members.pointee, item.clientID) == 0 {
                return Outcome(code: .groupFull)
            }
            let outcome = addStored(item, members)
            if outcome.code == .added { setWord(group, Block.memberCount, count + 1) }
            return outcome
        }
        if let address = addresses.find(item.address, item.epoch),
            findMember(members.pointee, address, item.token) != 0
        {
            return Outcome(code: .unchanged)
        }
        guard !isFull(group, item.membersMax) else { return Outcome(code: .groupFull) }
        let address = addresses.retain(item.address, item.epoch)
        let block = makeTransient(BlockKind.member, address, item.token)
        setInsert(members, block, memberHash(address, item.token))
        setWord(group, Block.memberCount, count + 1)
        return Outcome(code: .added)
    }

    /// Whether a group has reached `membersMax`. Members of fenced epochs are not counted, because
    /// replicas sweep them at different times and must still return the same result.
    private func isFull(_ group: UInt32, _ membersMax: UInt32) -> Bool {
        let count = word(group, Block.memberCount)
        guard count >= membersMax else { return false }
        guard addresses.fencedRoutes > 0 else { return true }
        var fenced: UInt32 = 0
        setForEach(word(group, Block.members)) { if isFenced($0) { fenced += 1 } }
        return count - fenced >= membersMax
    }

    private func isFenced(_ block: UInt32) -> Bool {
        kind(block) != BlockKind.stored && addresses[blockPosition(block)].isFenced
    }

    private mutating func makeTransient(
        _ kind: UInt8, _ address: UInt16, _ token: UInt64
    ) -> UInt32 {
        let block = arena.allocate(Block.transientBytes)
        arena[block].storeBytes(of: kind, toByteOffset: Block.kind, as: UInt8.self)
        arena[block].storeBytes(of: address, toByteOffset: Block.count, as: UInt16.self)
        setLong(block, Block.token, token)
        return block
    }

    private mutating func addTransient(
        _ item: RouteItem, _ head: UnsafeMutablePointer<UInt32>
    ) -> Outcome {
        if let address = addresses.find(item.address, item.epoch) {
            let block = findTransient(head.pointee, address)
            if block != 0 {
                let old = long(block, Block.token)
                guard old != item.token else { return Outcome(code: .unchanged) }
                setLong(block, Block.token, item.token)
                return Outcome(code: .replaced, oldToken: old)
            }
        }
        let address = addresses.retain(item.address, item.epoch)
        setInsert(
            head, makeTransient(BlockKind.transient, address, item.token), addressHash(address))
        return Outcome(code: .added)
    }

    private mutating func addStored(
        _ item: RouteItem, _ head: UnsafeMutablePointer<UInt32>
    ) -> Outcome {
        let known = findStored(head.pointee, item.clientID)
        if known != 0 {
            // Ignore a late addition from an earlier incarnation of the session.
            guard long(known, Block.incarnation) <= item.incarnation else {
                return Outcome(code: .unchanged)
            }
            let same =
                long(known, Block.incarnation) == item.incarnation
                && options(known) == item.options
                && word(known, Block.subscriptionID) == item.subscriptionID
            if !same { setStored(known, item) }
            return Outcome(code: same ? .unchanged : .replaced)
        }
        let block = arena.allocate(Block.clientID + item.clientID.count)
        arena[block].storeBytes(
            of: BlockKind.stored, toByteOffset: Block.kind, as: UInt8.self)
        store(item.clientID, block, countAt: Block.count, at: Block.clientID)
        setStored(block, item)
        setInsert(head, block, clientHash(item.clientID))
        return Outcome(code: .added)
    }

    private func setStored(_ block: UInt32, _ item: RouteItem) {
        arena[block].storeBytes(of: item.options, toByteOffset: Block.options, as: UInt8.self)
        setLong(block, Block.incarnation, item.incarnation)
        setWord(block, Block.subscriptionID, item.subscriptionID)
    }

    /// Removes a receiver. Returns false if no receiver has this token or incarnation.
    mutating func removeReceiver(
        _ item: RouteItem, from head: UnsafeMutablePointer<UInt32>
    ) -> Bool {
        guard let groupKind = item.groupKind else {
            return removeOne(item, plainSlot(head), isMember: false)
        }
        guard head.pointee & Self.pairBit != 0 else { return false }
        let groups = makeGroupsSlot(head)
        let group = findGroup(groups.pointee, groupKind.rawValue + 2, item.group)
        guard group != 0, removeOne(item, slot(group, Block.members), isMember: true) else {
            return false
        }
        setWord(group, Block.memberCount, word(group, Block.memberCount) - 1)
        dropEmptyGroup(group, head)
        return true
    }

    private mutating func dropEmptyGroup(
        _ group: UInt32, _ head: UnsafeMutablePointer<UInt32>
    ) {
        guard word(group, Block.memberCount) == 0 else { return }
        setRemove(makeGroupsSlot(head), group, blockHash(group))
        arena.free(group, blockBytes(group))
        dropEmptyPair(head)
    }

    private mutating func removeOne(
        _ item: RouteItem, _ head: UnsafeMutablePointer<UInt32>, isMember: Bool
    ) -> Bool {
        var block: UInt32 = 0
        if item.isStored {
            block = findStored(head.pointee, item.clientID)
            guard block != 0, long(block, Block.incarnation) == item.incarnation else {
                return false
            }
        } else {
            guard let address = addresses.find(item.address, item.epoch) else { return false }
            block =
                isMember
                ? findMember(head.pointee, address, item.token)
                : findTransient(head.pointee, address)
            guard block != 0, long(block, Block.token) == item.token else { return false }
        }
        free(block, from: head)
        return true
    }

    private mutating func free(_ block: UInt32, from head: UnsafeMutablePointer<UInt32>) {
        setRemove(head, block, blockHash(block))
        if kind(block) != BlockKind.stored { addresses.release(blockPosition(block)) }
        arena.free(block, blockBytes(block))
    }

    // MARK: Enumeration

    /// Returns the filters reachable from one position of the exact table (`SweepPhase.exact`), the
    /// children table or the tenants table. Iterating over all three tables yields each filter
    /// once.
    func locations(phase: SweepPhase, position: Int) -> [Location] {
        var found: [Location] = []
        var link: UInt32
        switch phase {
        case .exact:
            let entry = exact.handle(at: position)
            if entry == 0 { return [] }
            return [Location(slot: slot(entry, Exact.own), holder: .exact, handle: entry)]
        case .children: link = children.handle(at: position)
        case .tenants: link = tenants.handle(at: position)
        }
        // A "+" node is reachable only from its parent, so follow the chain of "+" links.
        while link != 0 {
            if link & Self.leafBit != 0 {
                found.append(leafLocation(link & ~Self.leafBit))
                break
            }
            if word(link, Branch.own) != 0 { found.append(ownLocation(link)) }
            if word(link, Branch.hash) != 0 { found.append(hashLocation(link)) }
            link = word(link, Branch.plus)
        }
        return found
    }

    func slotCount(_ phase: SweepPhase) -> Int {
        switch phase {
        case .exact: exact.slotCount
        case .children: children.slotCount
        case .tenants: tenants.slotCount
        }
    }

    /// Copies a receiver into an item that would add it. Returns false if the receiver is fenced.
    private func fill(_ item: inout RouteItem, _ block: UInt32) -> Bool {
        item.isStored = kind(block) == BlockKind.stored
        if item.isStored {
            item.clientID = blockClientID(block)
            item.incarnation = long(block, Block.incarnation)
            item.options = options(block)
            item.subscriptionID = word(block, Block.subscriptionID)
            return true
        }
        let entry = addresses[blockPosition(block)]
        item.address = entry.address
        item.epoch = entry.epoch
        item.token = long(block, Block.token)
        return !entry.isFenced
    }

    // MARK: Sweeping and splitting

    /// Removes all receivers of a filter, or only those of fenced epochs. Calls `deleted` for each
    /// removed route, so that the caller can delete its key or move it. Returns the number of
    /// receivers examined.
    mutating func clear(
        _ location: Location, onlyFenced: Bool, deleted: (RouteItem) -> Void
    ) -> Int {
        var filter = ByteWriter(capacity: 64)
        appendFilter(location, into: &filter)
        var item = RouteItem()
        item.tenant = tenantName(location)
        item.filter = filter.bytes
        let head = location.slot
        var looked = clear(plainSlot(head), &item, onlyFenced, deleted).looked
        var groups: [UInt32] = []
        setForEach(groupsHead(head.pointee)) { groups.append($0) }
        for group in groups {
            item.groupKind = GroupKind(rawValue: kind(group) - 2)
            item.group = blockGroupName(group)
            let cleared = clear(slot(group, Block.members), &item, onlyFenced, deleted)
            looked += cleared.looked
            setWord(group, Block.memberCount, word(group, Block.memberCount) - cleared.removed)
            dropEmptyGroup(group, head)
        }
        if head.pointee == 0 { filterCount -= 1 }
        revisions.raise(location.handle)
        prune(location)
        return looked
    }

    private mutating func clear(
        _ head: UnsafeMutablePointer<UInt32>, _ item: inout RouteItem, _ onlyFenced: Bool,
        _ deleted: (RouteItem) -> Void
    ) -> (looked: Int, removed: UInt32) {
        var looked = 0
        var doomed: [UInt32] = []
        let isTable = head.pointee & Self.tableBit != 0
        if onlyFenced, item.groupKind == nil, isTable,
            Int(word(head.pointee & ~Self.tableBit, 0)) > addresses.entries.count
        {
            // A filter may have millions of persistent receivers, but only one route per worker.
            for (id, entry) in addresses.entries.enumerated() where entry.isFenced {
                let block = findTransient(head.pointee, UInt16(id))
                if block != 0 { doomed.append(block) }
            }
            looked = addresses.entries.count
        } else {
            setForEach(head.pointee) { block in
                looked += 1
                if !onlyFenced || isFenced(block) { doomed.append(block) }
            }
        }
        for block in doomed {
            _ = fill(&item, block)
            deleted(item)
            free(block, from: head)
            routeCount -= 1
        }
        return (looked, UInt32(doomed.count))
    }
}

/// The three tables that together hold every filter once.
enum SweepPhase: CaseIterable {
    case exact, children, tenants
}
