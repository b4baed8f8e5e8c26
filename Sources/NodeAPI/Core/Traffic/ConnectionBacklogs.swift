import Base
import Policy

/// The clean sessions with the longest queues in one part of a worker's session table. The ranges
/// know the queues of persistent sessions.
///
/// ```
///   worker u16 | cell u32 | optional next cell u32 | is truncated u8
///   | list of (tenant s16 | client ID s16 | messages u64 | bytes u64 | oldest at u64 | sent u64)
/// ```
package struct ConnectionBacklogs: Equatable, Sendable {
    /// ```
    ///   optional tenant | client ID s16 | limit u64 | cell u32
    /// ```
    package struct Query: Equatable, Sendable {
        /// Nil for all tenants.
        package let tenant: TenantName?
        /// Empty for all clients.
        package let clientID: [UInt8]
        package let limit: Int
        /// Where the part begins. It has up to `NodeRequestLimits.scanMax` cells.
        package let cell: UInt32

        package init(tenant: TenantName?, clientID: [UInt8], limit: Int, cell: UInt32) {
            self.tenant = tenant
            self.clientID = clientID
            self.limit = min(limit, NodeRequestLimits.pageMax)
            self.cell = cell
        }

        func encode(into writer: inout ByteWriter) {
            writer.append(optional: tenant) { $0.append(text: $1.text) }
            writer.append(lengthPrefixed16: clientID)
            writer.append(amount: limit)
            writer.append(bigEndian: cell)
        }

        init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
            let tenant = try reader.flag(bytes) ? try reader.tenant(bytes) : nil
            self.init(
                tenant: tenant, clientID: try reader.bytes16(bytes),
                limit: try reader.amount(bytes), cell: try reader.readUInt32(bytes))
        }
    }

    /// One session. Its client ID is cut to `DiagnosticLimits.nameBytes`.
    package struct Session: Equatable, Sendable {
        package let tenant: TenantName
        package let clientID: String
        /// The queued messages, and those in flight.
        package var messages = 0
        /// The size of the queued messages.
        package var bytes = 0
        /// When the oldest of those was published, in milliseconds since 1970; 0 without one.
        package var oldestAt: UInt64 = 0
        /// The messages that were sent on this connection.
        package var sent: UInt64 = 0

        package init(tenant: TenantName, clientID: String) {
            self.tenant = tenant
            self.clientID = clientID
        }
    }

    package let worker: WorkerIndex
    package let cell: UInt32
    /// Nil after the last part.
    package var nextCell: UInt32?
    /// Whether further sessions of the part have a backlog.
    package var isTruncated = false
    package var sessions: [Session] = []

    package init(worker: WorkerIndex, cell: UInt32) {
        self.worker = worker
        self.cell = cell
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: worker.rawValue)
        writer.append(bigEndian: cell)
        writer.append(optional: nextCell) { $0.append(bigEndian: $1) }
        writer.append(flag: isTruncated)
        writer.append(list: sessions) { writer, session in
            writer.append(text: session.tenant.text)
            writer.append(text: session.clientID)
            writer.append(amount: session.messages)
            writer.append(amount: session.bytes)
            writer.append(bigEndian: session.oldestAt)
            writer.append(bigEndian: session.sent)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        worker = WorkerIndex(try reader.readUInt16(bytes))
        cell = try reader.readUInt32(bytes)
        nextCell = try reader.flag(bytes) ? try reader.readUInt32(bytes) : nil
        isTruncated = try reader.flag(bytes)
        sessions = try reader.list(bytes) { reader throws(ByteShortage) in
            var session = Session(
                tenant: try reader.tenant(bytes), clientID: try reader.text(bytes))
            session.messages = try reader.amount(bytes)
            session.bytes = try reader.amount(bytes)
            session.oldestAt = try reader.readUInt64(bytes)
            session.sent = try reader.readUInt64(bytes)
            return session
        }
    }
}
