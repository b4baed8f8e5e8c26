import Base

/// The replicated state of a declared group, besides its queue. Owned by the group's record.
package final class DeclaredGroup {
    /// Bounds the group's row, however often its strategy changes. The oldest barrier is dropped.
    private static var barriersMax: Int { 64 }

    private(set) var declaration = GroupDeclaration(revision: 0)
    /// The first sequence after each change of the strategy. The keys on either side cannot be
    /// compared, so such an entry waits until the earlier ones are acknowledged.
    private(set) var barriers: [UInt64] = []
    /// Until then, a withdrawn declaration refuses a late command that would renew it.
    private(set) var removalTime = UInt64.max
    /// The next sequence when the group last began to wait without members. It is not stored, so
    /// only the leader's messages may depend on it.
    var keptBacklogEnd: UInt64 = 0
    /// The entry that a `GroupRemoveCommand` last missed. The leader pages it in. Not stored.
    var missedSequence: UInt64 = 0
    /// Until this range time, a member that Apus has disconnected may return. It is not stored,
    /// so it is nil in a group that was loaded.
    var absenceEnd: UInt64?

    init() { absenceEnd = 0 }

    func replace(with new: GroupDeclaration, nextSequence: UInt64, at time: WallTime) {
        if new.strategy != declaration.strategy, barriers.last != nextSequence {
            barriers = barriers.suffix(Self.barriersMax - 1) + [nextSequence]
        }
        declaration = new
        removalTime =
            new.isWithdrawn ? time.milliseconds + StreamLimits.tombstoneMilliseconds : .max
    }

    /// Lets any revision of the definition apply.
    func forgetRevision() { declaration.revision = 0 }

    package func encode(into writer: inout ByteWriter) { Wire.write(into: &writer, code) }

    package init(_ row: inout FieldReader) { row.read(code) }

    private func code(_ wire: inout Wire) {
        declaration.code(&wire) {
            $0.field(&removalTime)
            $0.list(&barriers, .u16)
        }
    }
}

extension Session {
    /// Nil unless the record is a declared group.
    var declaration: GroupDeclaration? {
        guard let declaration = extras?.group.declared?.declaration, !declaration.isWithdrawn else {
            return nil
        }
        return declaration
    }

    /// Whether a group's messages must never be at two members at once.
    var hasKeys: Bool { extras?.group.declared?.barriers.isEmpty == false }
}
