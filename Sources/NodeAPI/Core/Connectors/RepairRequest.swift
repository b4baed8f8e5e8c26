import Base
import Inbox

/// A request of a node's supervisor of definitions. It never leaves its node.
package enum RepairRequest: Equatable, Sendable, WireMessage {
    /// The response is `bytes`, with a `RepairStatus`.
    case status
    /// The response is `bytes`, with an `AuditPage`.
    case audit(AuditCommand)
    /// Lets all nodes serve again.
    case finish(generation: UInt64)

    private enum Kind: UInt8, WireValue {
        case status = 1
        case audit, finish
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .status: wire.put(Kind.status)
        case .audit(let command): wire.put(Kind.audit, Bytes32(InboxCommand.audit(command).encoded))
        case .finish(let generation): wire.put(Kind.finish, generation)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .status: return .status
        case .audit:
            if case .audit(let command)? = InboxCommand.decode(wire.bytes32()) {
                return .audit(command)
            }
            return wire.require(nil, or: .status)
        case .finish: return .finish(generation: wire.read())
        }
    }
}

/// What a node's supervisor of definitions has to do.
package struct RepairStatus: Equatable, Sendable, WireRecord {
    /// Whether this is the live store node with the lowest ID, and knows all ranges.
    package var isSupervisor = false
    package var isReady = false
    /// Whether the cluster version has `AuditCommand`.
    package var canAudit = false
    /// The generation that waits for its repair, and the audit that it needs.
    package var pending: UInt64?
    package var mode = AuditCommand.Mode.routine

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&isSupervisor)
        wire.field(&isReady)
        wire.field(&canAudit)
        var number = mode.rawValue
        wire.field(&number)
        mode = AuditCommand.Mode(rawValue: number) ?? .routine
        wire.field(&pending, none: 0)
    }

    package init?(_ encoded: [UInt8]) { try? self.init(encoded.span.bytes) }
}
