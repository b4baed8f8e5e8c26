import Base

/// The receivers of a topic, grouped by worker. A publish is delivered according to its topic's
/// plan.
///
/// ```
///   block:  header | own tokens | places | other tokens | stored | strings
/// ```
/// A plan is one immutable block of raw memory, which holds a reference to its `PlanGroups`. Its
/// reference count is not atomic, because a plan never leaves its worker. Code that keeps a plan
/// after the call that returned it, such as an incremental fan-out, must retain and release it.
@usableFromInline
package struct RoutePlan {
    /// The sizes of the plan's sections, in elements.
    @usableFromInline
    struct Header {
        @usableFromInline var groups: PlanGroups?
        @usableFromInline var references: Int32 = 1
        /// How many of the references belong to the route cache, which counts the plan's bytes only
        /// once.
        var cacheReferences: UInt32 = 0
        var byteCount: UInt32 = 0
        @usableFromInline var ownCount: UInt32 = 0
        @usableFromInline var addressCount: UInt32 = 0
        @usableFromInline var otherCount: UInt32 = 0
        @usableFromInline var storedCount: UInt32 = 0
        @usableFromInline var groupCount: UInt32 = 0
        @usableFromInline var memberCount: UInt32 = 0
        @usableFromInline var addressesOffset: UInt32 = 0
        @usableFromInline var othersOffset: UInt32 = 0
        @usableFromInline var storedOffset: UInt32 = 0
        @usableFromInline var stringsOffset: UInt32 = 0
        /// Set by `InternedPlans`.
        @usableFromInline var fingerprint: UInt32 = 0

        init() {}
    }

    @usableFromInline static var headerBytes: Int { 64 }

    /// The address of the block, which also identifies the plan.
    @usableFromInline package let base: UnsafeMutableRawPointer

    @inlinable
    package init(base: UnsafeMutableRawPointer) { self.base = base }

    @inlinable
    var header: UnsafeMutablePointer<Header> { base.assumingMemoryBound(to: Header.self) }

    @inlinable
    func part<T>(_ offset: UInt32, _ count: UInt32, as type: T.Type) -> UnsafeBufferPointer<T> {
        UnsafeBufferPointer(
            start: (base + Int(offset)).assumingMemoryBound(to: T.self), count: Int(count))
    }

    /// Tokens of this worker's own filter table.
    @inlinable
    package var ownTokens: UnsafeBufferPointer<UInt64> {
        part(UInt32(Self.headerBytes), header.pointee.ownCount, as: UInt64.self)
    }

    /// The other workers that have transient receivers. Each refers to a span of `otherTokens`.
    @inlinable
    package var addresses: UnsafeBufferPointer<PlanDestination> {
        part(header.pointee.addressesOffset, header.pointee.addressCount, as: PlanDestination.self)
    }

    @inlinable
    package var otherTokens: UnsafeBufferPointer<UInt64> {
        part(header.pointee.othersOffset, header.pointee.otherCount, as: UInt64.self)
    }

    /// The persistent sessions, with one element per matching filter. The elements of one session
    /// are adjacent.
    @inlinable
    package var stored: UnsafeBufferPointer<PlanStored> {
        part(header.pointee.storedOffset, header.pointee.storedCount, as: PlanStored.self)
    }

    /// Shared subscriptions; only `turn` may be written.
    @inlinable
    package var groups: UnsafeMutableBufferPointer<PlanGroup> {
        UnsafeMutableBufferPointer(
            start: header.pointee.groups?.firstGroup, count: Int(header.pointee.groupCount))
    }

    @inlinable
    package var members: UnsafeBufferPointer<PlanMember> {
        UnsafeBufferPointer(
            start: header.pointee.groups?.firstMember, count: Int(header.pointee.memberCount))
    }

    /// A group's name or filter, or the client ID of a member.
    package func string(_ text: PlanGroups.Text) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(
            start: header.pointee.groups?.firstString.advanced(by: Int(text.range.offset)),
            count: Int(text.range.count))
    }

    /// The client ID of a persistent session.
    @inlinable
    package func string(_ range: ByteRange) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(
            start: base + Int(header.pointee.stringsOffset) + Int(range.offset),
            count: Int(range.count))
    }

    /// Whether the topic has no receivers.
    @inlinable
    package var isEmpty: Bool {
        header.pointee.ownCount == 0 && header.pointee.otherCount == 0
            && header.pointee.storedCount == 0 && header.pointee.groupCount == 0
    }

    /// Whether all receivers are transient sessions outside shared groups, and at most one filter
    /// of this worker matches.
    @inlinable
    package var isPlain: Bool {
        header.pointee.ownCount <= 1
            && header.pointee.ownCount &+ header.pointee.otherCount > 0
            && header.pointee.storedCount == 0 && header.pointee.groupCount == 0
    }

    /// Whether all receivers are members of a single round-robin group and are transient sessions
    /// on this worker.
    package var isSingleLocalGroup: Bool {
        guard header.pointee.groupCount == 1, header.pointee.ownCount == 0,
            header.pointee.otherCount == 0, header.pointee.storedCount == 0
        else { return false }
        let group = groups[0]
        return group.kind == .unordered && group.memberCount > 0
            && group.ownCount == group.memberCount
    }

    /// The size with and without the groups.
    package var byteCount: Int { ownByteCount + (header.pointee.groups?.byteCount ?? 0) }
    var ownByteCount: Int { Int(header.pointee.byteCount) }

    /// Counts a reference of the cache, and returns the bytes that the cache did not hold before.
    func enterCache() -> Int {
        header.pointee.cacheReferences += 1
        guard header.pointee.cacheReferences == 1 else { return 0 }
        let groups = header.pointee.groups?.header
        groups?.pointee.cacheReferences += 1
        return groups?.pointee.cacheReferences == 1 ? byteCount : ownByteCount
    }

    /// Undoes `enterCache`, and returns the bytes that the cache no longer holds.
    func leaveCache() -> Int {
        header.pointee.cacheReferences -= 1
        guard header.pointee.cacheReferences == 0 else { return 0 }
        let groups = header.pointee.groups?.header
        groups?.pointee.cacheReferences -= 1
        return groups?.pointee.cacheReferences == 0 ? byteCount : ownByteCount
    }

    @inlinable
    package func retain() { header.pointee.references &+= 1 }

    @inlinable
    package func release() {
        header.pointee.references &-= 1
        if header.pointee.references == 0 { deallocate() }
    }

    @usableFromInline
    func deallocate() {
        header.pointee.groups?.release()
        base.deallocate()
    }

    /// Returns the member of an ordered group that gets this publisher's messages. It is the member
    /// with the highest hash of (publisher, member). This rendezvous hashing reassigns as few
    /// publishers as possible when the members change. If no member is eligible, it is the first.
    package func orderedMember(
        of group: PlanGroup, publisherHash: UInt64,
        where isEligible: (PlanMember) -> Bool = { _ in true }
    ) -> Int {
        var best = Int(group.firstMember)
        var highest: UInt64?
        for index in group.memberRange where isEligible(members[index]) {
            let member = members[index]
            let identity =
                member.isStored
                ? BucketHash.hash(string(member.clientID))
                : member.token ^ member.address.node.rawValue &* 0x9E37_79B9_7F4A_7C15
                    ^ UInt64(member.address.worker.rawValue) &<< 48
            let product = (identity ^ publisherHash)
                .multipliedFullWidth(by: 0x9FB2_1C65_1E98_DF25)
            let weight = (product.high ^ product.low) &* 0xD6E8_FEB8_6659_FD93
            if highest.map({ weight > $0 }) ?? true {
                highest = weight
                best = index
            }
        }
        return best
    }
}

/// The transient receivers on one worker other than the plan's own.
@usableFromInline
package struct PlanDestination {
    package var address: WorkerAddress
    @usableFromInline package var firstToken: UInt32
    @usableFromInline package var tokenCount: UInt32

    @inlinable
    package var tokenRange: Range<Int> {
        Int(firstToken)..<Int(firstToken) &+ Int(tokenCount)
    }
}

/// A persistent session that matches through one of its filters.
@usableFromInline
package struct PlanStored {
    package var incarnation: UInt64
    /// The hash of the filter. Together with the client ID, it identifies one of the session's
    /// routes.
    package var filterID: UInt64
    package var clientID: ByteRange
    /// The subscription identifier, or 0 if there is none.
    package var subscriptionID: UInt32
    /// The options byte of SUBSCRIBE.
    package var options: UInt8
}
