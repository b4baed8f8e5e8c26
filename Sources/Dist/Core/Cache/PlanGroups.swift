import Base

/// The shared groups that match a topic, with their members. All plans with the same groups refer
/// to one block, whatever other receivers they have, and so share the round-robin state.
///
/// ```
///   block:  header | groups | members | strings
/// ```
/// Like a `RoutePlan`, it is reference counted and never leaves its worker.
@usableFromInline
package struct PlanGroups {
    /// The place of a string in the block.
    package struct Text: Equatable {
        var range = ByteRange.empty
    }

    @usableFromInline
    struct Header {
        var references: Int32 = 1
        /// The number of cached plans that refer to the block.
        var cacheReferences: UInt32 = 0
        var byteCount: UInt32
        var fingerprint: UInt32 = 0
        @usableFromInline var groupCount: UInt32
        @usableFromInline var memberCount: UInt32
    }

    @usableFromInline let header: UnsafeMutablePointer<Header>

    /// The caller owns the only reference.
    init(_ groups: [PlanGroup], _ members: [PlanMember], strings: UnsafeRawBufferPointer) {
        let byteCount =
            MemoryLayout<Header>.stride + groups.count * MemoryLayout<PlanGroup>.stride
            + members.count * MemoryLayout<PlanMember>.stride + strings.count
        let sizes = Header(
            byteCount: UInt32(byteCount), groupCount: UInt32(groups.count),
            memberCount: UInt32(members.count))
        header = UnsafeMutableRawPointer.allocate(byteCount: byteCount, alignment: 8)
            .initializeMemory(as: Header.self, to: sizes)
        groups.withUnsafeBytes { copy($0, to: firstGroup) }
        members.withUnsafeBytes { copy($0, to: firstMember) }
        copy(strings, to: firstString)
    }

    @inlinable
    var firstGroup: UnsafeMutablePointer<PlanGroup> {
        UnsafeMutableRawPointer(header + 1).assumingMemoryBound(to: PlanGroup.self)
    }

    @inlinable
    var firstMember: UnsafeMutablePointer<PlanMember> {
        UnsafeMutableRawPointer(firstGroup + Int(header.pointee.groupCount))
            .assumingMemoryBound(to: PlanMember.self)
    }

    var firstString: UnsafeMutableRawPointer {
        UnsafeMutableRawPointer(firstMember + Int(header.pointee.memberCount))
    }

    var groups: UnsafeBufferPointer<PlanGroup> {
        UnsafeBufferPointer(start: firstGroup, count: Int(header.pointee.groupCount))
    }

    var members: UnsafeBufferPointer<PlanMember> {
        UnsafeBufferPointer(start: firstMember, count: Int(header.pointee.memberCount))
    }

    var strings: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(
            start: firstString, count: UnsafeMutableRawPointer(header) + byteCount - firstString)
    }

    var byteCount: Int { Int(header.pointee.byteCount) }

    func retain() { header.pointee.references += 1 }

    func release() {
        header.pointee.references -= 1
        if header.pointee.references == 0 { header.deallocate() }
    }

    /// Compares everything except the round-robin state.
    func hasSameContent(as other: PlanGroups) -> Bool {
        same(strings, other.strings) && members.elementsEqual(other.members)
            && groups.elementsEqual(other.groups) {
                $0.name == $1.name && $0.filter == $1.filter && $0.kind == $1.kind
                    && $0.memberRange == $1.memberRange
            }
    }
}

/// A shared subscription whose filter matches. It refers to a span of `RoutePlan.members`.
@usableFromInline
package struct PlanGroup {
    package var name: PlanGroups.Text
    package var filter: PlanGroups.Text
    @usableFromInline package var firstMember: UInt32
    @usableFromInline package var memberCount: UInt32
    /// Members are ordered as follows: those on this worker, those on this node, other transient
    /// members, then persistent members. Each count includes the preceding categories.
    package var ownCount: UInt32
    package var nodeCount: UInt32
    package var transientCount: UInt32
    package var turn: GroupTurn
    package var kind: GroupKind
    /// A declared group has a route of its own, whose client ID begins with a zero byte.
    package var isDeclared = false

    @inlinable
    package var memberRange: Range<Int> {
        Int(firstMember)..<Int(firstMember) &+ Int(memberCount)
    }
}

/// A member of a shared subscription.
@usableFromInline
package struct PlanMember: Equatable {
    /// Set for a transient member only.
    package var address: WorkerAddress
    /// Set for a transient member only.
    package var token: UInt64
    /// Set for a persistent member only, like `clientID`, `subscriptionID` and `options`.
    package var incarnation: UInt64
    package var clientID: PlanGroups.Text
    package var subscriptionID: UInt32
    package var options: UInt8
    package var isStored: Bool
}
