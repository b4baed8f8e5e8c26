import Base
import Inbox

/// A request of a node's supervisor of definitions. It never leaves its node.
package enum RepairRequest: Equatable, Sendable {
    /// The response is `bytes`, with a `RepairStatus`.
    case status
    /// The response is `bytes`, with an `AuditPage`.
    case audit(AuditCommand)
    /// Lets all nodes serve again.
    case finish(generation: UInt64)

    private enum Kind: UInt8 {
        case status = 1
        case audit, finish
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .status: writer.append(Kind.status.rawValue)
        case .audit(let command):
            writer.append(Kind.audit.rawValue)
            writer.append(bytes32: InboxCommand.audit(command).encoded)
        case .finish(let generation):
            writer.append(Kind.finish.rawValue)
            writer.append(bigEndian: generation)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch Kind(rawValue: try reader.readUInt8(bytes)) {
        case .status: self = .status
        case .audit:
            let encoded = try reader.bytes32(bytes)
            guard case .audit(let command)? = InboxCommand.decode(encoded)
            else { throw ByteShortage() }
            self = .audit(command)
        case .finish: self = .finish(generation: try reader.readUInt64(bytes))
        case nil: throw ByteShortage()
        }
    }
}

/// What a node's supervisor of definitions has to do.
package struct RepairStatus: Equatable, Sendable {
    /// Whether this is the live store node with the lowest ID, and knows all ranges.
    package var isSupervisor = false
    package var isReady = false
    /// Whether the cluster version has `AuditCommand`.
    package var canAudit = false
    /// The generation that waits for its repair, and the audit that it needs.
    package var pending: UInt64?
    package var mode = AuditCommand.Mode.routine

    package init() {}

    package var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 16)
        for flag in [isSupervisor, isReady, canAudit] { writer.append(flag: flag) }
        writer.append(mode.rawValue)
        writer.append(bigEndian: pending ?? 0)
        return writer.array
    }

    package init?(_ encoded: [UInt8]) {
        let bytes = encoded.span.bytes
        var reader = ByteReader(bytes)
        do {
            isSupervisor = try reader.flag(bytes)
            isReady = try reader.flag(bytes)
            canAudit = try reader.flag(bytes)
            mode = AuditCommand.Mode(rawValue: try reader.readUInt8(bytes)) ?? .routine
            let generation = try reader.readUInt64(bytes)
            pending = generation == 0 ? nil : generation
        } catch {
            return nil
        }
    }
}
