import Base
import RangeAPI
import MQTT

/// A mutable plan under construction. Responses from several ranges are merged into the draft,
/// patches are applied, and the result is laid out as a `RoutePlan`.
///
/// A draft exists for the duration of a query, or while a small plan is being patched.
package struct PlanDraft {
    /// A filter of one worker's table.
    package struct Transient: Hashable {
        package var address: WorkerAddress
        package var token: UInt64
    }

    /// A persistent session. `filterID` is 0 for a member of a group.
    package struct Stored: Equatable {
        package var clientID: [UInt8]
        package var filterID: UInt64
        package var incarnation: UInt64
        package var options: UInt8
        package var subscriptionID: UInt32
    }

    /// A shared subscription and its members.
    package struct Group: Equatable {
        package var group: RouteGroup
        package var filter: [UInt8]
        package var transients: [Transient] = []
        package var stored: [Stored] = []
        /// The round-robin state of the plan that this draft was made from.
        var turn = GroupTurn()
    }

    package var transients: [Transient] = []
    package var stored: [Stored] = []
    package var groups: [Group] = []

    package init() {}

    // MARK: Responses

    /// Adds one page of one range's response. Returns false if the bytes are malformed.
    package mutating func merge(_ bytes: RawSpan, _ part: ByteRange) -> Bool {
        var reader = ByteReader(offset: Int(part.offset), end: part.end)
        var filterID: UInt64 = 0
        var group = 0
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                switch try reader.readUInt8(bytes) {
                case DistQuery.transientTag:
                    transients.append(try transient(bytes, &reader))
                case DistQuery.storedTag:
                    stored.append(try stored(bytes, &reader, filterID))
                case DistQuery.filterTag: filterID = try reader.readUInt64(bytes)
                case DistQuery.groupTag:
                    guard let kind = GroupKind(rawValue: try reader.readUInt8(bytes)) else {
                        return false
                    }
                    let name = bytes.array(try reader.takeLengthPrefixed16(bytes))
                    let filter = bytes.array(try reader.takeLengthPrefixed16(bytes))
                    group = groupIndex(RouteGroup(kind: kind, name: name), filter)
                case DistQuery.memberTransientTag:
                    let member = try transient(bytes, &reader)
                    guard group < groups.count else { return false }
                    groups[group].transients.append(member)
                case DistQuery.memberStoredTag:
                    let member = try stored(bytes, &reader, 0)
                    guard group < groups.count else { return false }
                    groups[group].stored.append(member)
                default: return false
                }
            }
            return true
        } catch {
            return false
        }
    }

    private func transient(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> Transient {
        Transient(address: try reader.readWorkerAddress(bytes), token: try reader.readUInt64(bytes))
    }

    private func stored(
        _ bytes: RawSpan, _ reader: inout ByteReader, _ filterID: UInt64
    ) throws(ByteShortage) -> Stored {
        Stored(
            clientID: bytes.array(try reader.takeLengthPrefixed16(bytes)), filterID: filterID,
            incarnation: try reader.readUInt64(bytes), options: try reader.readUInt8(bytes),
            subscriptionID: try reader.readUInt32(bytes))
    }

    private mutating func groupIndex(_ group: RouteGroup, _ filter: [UInt8]) -> Int {
        if let index = groups.lastIndex(where: { $0.group == group && $0.filter == filter }) {
            return index
        }
        groups.append(Group(group: group, filter: filter))
        return groups.count - 1
    }

    /// Starts the round-robin of each new group at an arbitrary member. Otherwise many topics with
    /// one message each would all go to the first member.
    mutating func spreadTurns(_ position: UInt64) {
        for index in groups.indices where groups[index].turn == GroupTurn() {
            groups[index].turn = GroupTurn(behind: UInt32(truncatingIfNeeded: position))
        }
    }

    // MARK: Patches

    /// Applies patches in order. Patches for persistent sessions can arrive by the thousand, so
    /// they are applied together in one pass over all receivers.
    mutating func apply(_ patches: [CachedPatch]) {
        struct Key: Hashable {
            let clientID: [UInt8]
            let filterID: UInt64
        }
        var addresses: [Key: Int] = [:]
        var changed: [Stored?] = []
        for patch in patches {
            patch.withItem { item in
                guard item.groupKind == nil, item.isStored else { return apply(item) }
                if item.action == .fence { return }
                let new = Stored(item, BucketHash.hash(item.filter))
                let key = Key(clientID: new.clientID, filterID: new.filterID)
                // A later patch for the same route replaces the earlier one and moves to the end.
                if let known = addresses.updateValue(changed.count, forKey: key) {
                    changed[known] = nil
                }
                changed.append(item.action == .add ? new : nil)
            }
        }
        guard !addresses.isEmpty else { return }
        stored.removeAll { addresses[Key(clientID: $0.clientID, filterID: $0.filterID)] != nil }
        stored += changed.compactMap(\.self)
    }

    /// Applies one addition or removal whose filter matches the topic.
    mutating func apply(_ item: RouteItem) {
        let transient = Transient(address: item.address, token: item.token)
        guard let kind = item.groupKind else {
            if item.isStored {
                Self.apply(item, BucketHash.hash(item.filter), &stored)
            } else {
                Self.apply(item.action, transient, &transients)
            }
            return
        }
        let name = RouteGroup(kind: kind, name: [UInt8](item.group))
        let index = groupIndex(name, [UInt8](item.filter))
        if item.isStored {
            Self.apply(item, 0, &groups[index].stored)
        } else {
            Self.apply(item.action, transient, &groups[index].transients)
        }
        if groups[index].transients.isEmpty, groups[index].stored.isEmpty {
            groups.remove(at: index)
        }
    }

    private static func apply(
        _ action: RouteAction, _ receiver: Transient, _ list: inout [Transient]
    ) {
        let index = list.firstIndex(of: receiver)
        switch action {
        case .add: if index == nil { list.append(receiver) }
        case .remove: if let index { list.remove(at: index) }
        case .fence: break
        }
    }

    private static func apply(
        _ item: RouteItem, _ filterID: UInt64, _ list: inout [Stored]
    ) {
        let index = list.firstIndex {
            $0.filterID == filterID && $0.clientID.elementsEqual(item.clientID)
        }
        switch item.action {
        case .add:
            let new = Stored(item, filterID)
            if let index { list[index] = new } else { list.append(new) }
        case .remove: if let index { list.remove(at: index) }
        case .fence: break
        }
    }
}

// MARK: - Layout

extension PlanDraft {
    /// Creates a draft from an existing plan so that it can be patched.
    package init(_ plan: RoutePlan, own: WorkerAddress) {
        transients = plan.ownTokens.map { Transient(address: own, token: $0) }
        for address in plan.addresses {
            for index in address.tokenRange {
                transients.append(
                    Transient(address: address.address, token: plan.otherTokens[index]))
            }
        }
        stored = plan.stored.map {
            Stored(
                clientID: [UInt8](plan.string($0.clientID)), filterID: $0.filterID,
                incarnation: $0.incarnation, options: $0.options,
                subscriptionID: $0.subscriptionID)
        }
        for group in plan.groups {
            var draft = Group(
                group: RouteGroup(kind: group.kind, name: [UInt8](plan.string(group.name))),
                filter: [UInt8](plan.string(group.filter)), turn: group.turn)
            for index in group.memberRange { draft.append(plan.members[index], plan) }
            groups.append(draft)
        }
    }

    /// Lays out the plan. The caller owns its single reference.
    func plan(own: WorkerAddress) -> RoutePlan {
        var strings = ByteWriter(capacity: 256)
        let ownTokens = transients.filter { $0.address == own }.map(\.token)
        let others = transients.filter { $0.address != own }.sorted { Self.precedes($0, $1) }
        let addresses = Self.addresses(others)
        let stored = storedGroupedBySession.map { $0.planStored(&strings) }

        var header = RoutePlan.Header()
        var end = RoutePlan.headerBytes + ownTokens.count * 8
        func take<T>(_ list: [T]) -> UInt32 {
            defer { end += list.count * MemoryLayout<T>.stride }
            return UInt32(end)
        }
        header.ownCount = UInt32(ownTokens.count)
        header.addressesOffset = take(addresses)
        header.addressCount = UInt32(addresses.count)
        header.othersOffset = take(others.map(\.token))
        header.otherCount = UInt32(others.count)
        header.storedOffset = take(stored)
        header.storedCount = UInt32(stored.count)
        if !groups.isEmpty {
            var members: [PlanMember] = []
            var groupStrings = ByteWriter(capacity: 256)
            let groups = groups.map { $0.planGroup(own, &members, &groupStrings) }
            header.groups = PlanGroups(groups, members, strings: groupStrings.bytes)
            header.groupCount = UInt32(groups.count)
            header.memberCount = UInt32(members.count)
        }
        header.stringsOffset = UInt32(end)
        header.byteCount = UInt32(end + strings.count)

        let base = UnsafeMutableRawPointer.allocate(
            byteCount: Int(header.byteCount), alignment: 8)
        base.initializeMemory(as: RoutePlan.Header.self, to: header)
        func lay<T>(_ list: [T], _ offset: UInt32) {
            list.withUnsafeBytes { copy($0, to: base + Int(offset)) }
        }
        lay(ownTokens, UInt32(RoutePlan.headerBytes))
        lay(addresses, header.addressesOffset)
        lay(others.map(\.token), header.othersOffset)
        lay(stored, header.storedOffset)
        copy(strings.bytes, to: base + Int(header.stringsOffset))
        return RoutePlan(base: base)
    }

    /// The persistent receivers, with each session's filters adjacent so that the session gets one
    /// copy however many filters match. Sorting is skipped if there is only one filter: it lists
    /// each session once, and may have a million sessions, which is too many to sort in one turn.
    private var storedGroupedBySession: [Stored] {
        guard let first = stored.first,
            stored.contains(where: { $0.filterID != first.filterID })
        else { return stored }
        return stored.sorted { $0.clientID.lexicographicallyPrecedes($1.clientID) }
    }

    private static func precedes(_ left: Transient, _ right: Transient) -> Bool {
        left.address.node == right.address.node
            ? left.address.worker < right.address.worker : left.address.node < right.address.node
    }

    private static func addresses(_ sorted: [Transient]) -> [PlanDestination] {
        var addresses: [PlanDestination] = []
        for (index, transient) in sorted.enumerated() {
            if let last = addresses.last, last.address == transient.address {
                addresses[addresses.count - 1].tokenCount += 1
            } else {
                addresses.append(
                    PlanDestination(
                        address: transient.address, firstToken: UInt32(index), tokenCount: 1))
            }
        }
        return addresses
    }
}

extension PlanDraft.Stored {
    fileprivate init(_ item: RouteItem, _ filterID: UInt64) {
        self.init(
            clientID: [UInt8](item.clientID), filterID: filterID, incarnation: item.incarnation,
            options: item.options, subscriptionID: item.subscriptionID)
    }

    fileprivate func planStored(_ strings: inout ByteWriter) -> PlanStored {
        defer { strings.append(clientID) }
        return PlanStored(
            incarnation: incarnation, filterID: filterID,
            clientID: ByteRange(offset: strings.count, count: clientID.count),
            subscriptionID: subscriptionID, options: options)
    }

    fileprivate func planMember(_ strings: inout ByteWriter) -> PlanMember {
        let plan = planStored(&strings)
        return PlanMember(
            address: WorkerAddress(node: NodeID(0), worker: WorkerIndex(0)), token: 0,
            incarnation: incarnation, clientID: PlanGroups.Text(range: plan.clientID),
            subscriptionID: subscriptionID,
            options: options, isStored: true)
    }
}

extension PlanDraft.Group {
    fileprivate mutating func append(_ member: PlanMember, _ plan: RoutePlan) {
        if !member.isStored {
            transients.append(PlanDraft.Transient(address: member.address, token: member.token))
            return
        }
        stored.append(
            PlanDraft.Stored(
                clientID: [UInt8](plan.string(member.clientID)), filterID: 0,
                incarnation: member.incarnation, options: member.options,
                subscriptionID: member.subscriptionID))
    }

    fileprivate func planGroup(
        _ own: WorkerAddress, _ members: inout [PlanMember], _ strings: inout ByteWriter
    ) -> PlanGroup {
        let here = transients.filter { $0.address == own }
        let near = transients.filter { $0.address != own && $0.address.node == own.node }
        let far = transients.filter { $0.address.node != own.node }
        let first = members.count
        for transient in here + near + far {
            members.append(
                PlanMember(
                    address: transient.address, token: transient.token, incarnation: 0,
                    clientID: PlanGroups.Text(), subscriptionID: 0, options: 0, isStored: false))
        }
        for session in stored { members.append(session.planMember(&strings)) }
        let name = ByteRange(offset: strings.count, count: group.name.count)
        strings.append(group.name)
        let filterRange = ByteRange(offset: strings.count, count: filter.count)
        strings.append(filter)
        return PlanGroup(
            name: PlanGroups.Text(range: name), filter: PlanGroups.Text(range: filterRange),
            firstMember: UInt32(first),
            memberCount: UInt32(members.count - first), ownCount: UInt32(here.count),
            nodeCount: UInt32(here.count + near.count),
            transientCount: UInt32(transients.count), turn: turn, kind: group.kind,
            isDeclared: stored.contains { !QueueRole($0.clientID).joinsGroups })
    }
}
