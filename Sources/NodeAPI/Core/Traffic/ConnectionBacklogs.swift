import Base
import Policy

/// The clean sessions with the longest queues in one part of a worker's session table. The ranges
/// know the queues of persistent sessions.
///
/// ```
///   worker u16 | cell u32 | optional next cell u32 | is truncated u8
///   | list of (tenant s16 | client ID s16 | messages u64 | bytes u64 | oldest at u64 | sent u64)
/// ```
package struct ConnectionBacklogs: Equatable, Sendable, WireRecord {
    /// ```
    ///   optional tenant | client ID s16 | limit u64 | cell u32
    /// ```
    package struct Query: Equatable, Sendable, WireRecord {
        /// Nil for all tenants.
        package private(set) var tenant: TenantName?
        /// Empty for all clients.
        package private(set) var clientID: [UInt8]
        package private(set) var limit: Int
        /// Where the part begins. It has up to `NodeRequestLimits.scanMax` cells.
        package private(set) var cell: UInt32

        package init(tenant: TenantName?, clientID: [UInt8], limit: Int, cell: UInt32) {
            self.tenant = tenant
            self.clientID = clientID
            self.limit = min(limit, NodeRequestLimits.pageMax)
            self.cell = cell
        }

        package static var blank: Self { Self(tenant: nil, clientID: [], limit: 0, cell: 0) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.bytes16(&clientID)
            wire.pageSize(&limit)
            wire.field(&cell)
        }
    }

    /// One session. Its client ID is cut to `DiagnosticLimits.nameBytes`.
    package struct Session: Equatable, Sendable, WireRecord {
        package private(set) var tenant: TenantName
        package private(set) var clientID: String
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

        package static var blank: Self { Self(tenant: .standard, clientID: "") }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.field(&clientID)
            wire.field(&messages)
            wire.field(&bytes)
            wire.field(&oldestAt)
            wire.field(&sent)
        }
    }

    package private(set) var worker: WorkerIndex
    package private(set) var cell: UInt32
    /// Nil after the last part.
    package var nextCell: UInt32?
    /// Whether further sessions of the part have a backlog.
    package var isTruncated = false
    package var sessions: [Session] = []

    package init(worker: WorkerIndex, cell: UInt32) {
        self.worker = worker
        self.cell = cell
    }

    package static var blank: Self { Self(worker: WorkerIndex(0), cell: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&worker)
        wire.field(&cell)
        wire.field(&nextCell)
        wire.field(&isTruncated)
        wire.field(&sessions)
    }
}
