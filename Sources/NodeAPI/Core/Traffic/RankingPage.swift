import Base

/// A worker's response to a `RankingQuery`.
///
/// ```
///   worker u16 | optional next cell u32
///   | list of (tenant s16 | client ID s16 | user s16 | connected at u64 | traffic)
/// ```
package struct RankingPage: Equatable, Sendable, WireRecord {
    /// One connection. Its names are cut to `DiagnosticLimits.nameBytes`.
    package struct Client: Equatable, Sendable, WireRecord {
        package var tenant = "", clientID = "", user = ""
        /// Milliseconds since 1970.
        package var connectedAt: UInt64 = 0
        package var traffic = Traffic()

        package init() {}

        package static var blank: Self { Self() }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.field(&clientID)
            wire.field(&user)
            wire.field(&connectedAt)
            wire.field(&traffic)
        }
    }

    package private(set) var worker: WorkerIndex
    /// Nil after the last part.
    package var nextCell: UInt32?
    package var clients: [Client] = []

    package init(worker: WorkerIndex) { self.worker = worker }

    package static var blank: Self { Self(worker: WorkerIndex(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&worker)
        wire.field(&nextCell)
        wire.list(&clients, .u32)
    }
}
