import Base
import Inbox
import KV
import NodeAPI
import Policy

/// A stored record that owns queues: a sink or source, a stream, or a declared group.
///
/// A change is stored first, and a `Reconciler` then applies it to the queues. A deletion is stored
/// as a tombstone, which is removed after the queues.
package protocol ManagedDefinition: StoredRecord {
    /// Nil for a sink for all tenants.
    var owningTenant: TenantName? { get }
    /// Names it in errors and in the log.
    var subject: String { get }
    var isDeleted: Bool { get set }
    var managedQueues: [AdminSessionName] { get }

    /// Throws unless it may replace `old`, which is not a tombstone.
    func check(replacing old: Self?, in all: StoredConfiguration) throws(QueueError)

    /// What brings one of its queues closer to the definition. A change must do no harm if it is
    /// repeated, or if it arrives after that of a later revision.
    func step(observed: QueueObservation) -> QueueStep
}

/// What a `Reconciler` knows about one queue.
package struct QueueObservation {
    /// The position in `managedQueues`.
    let index: Int
    let name: AdminSessionName
    /// The revision of the definition.
    let revision: UInt64
    /// Set if the reconciler works for the queue's reader.
    let epoch: OwnerEpoch?
    /// The results of the queries since the last change or pause.
    var results: [[UInt8]] = []
    /// Whether the queue's range has responded to a change for this revision.
    var wasChanged = false
}

/// The decision of a `ManagedDefinition` about one queue.
package enum QueueStep: Equatable {
    case query(InboxQuery)
    case change([ConnectorRequest.Action])
    /// Something else must happen first, such as the change of a route.
    case wait
    case inForce

    static func propose(_ command: InboxCommand) -> QueueStep {
        .change([.command(command.encoded)])
    }
}

/// A definition of any kind, with the revision at which it was stored.
package typealias StoredDefinition = (record: any ManagedDefinition, revision: UInt64)

extension ManagedDefinition {
    /// The record that has this one's key now.
    package func stored(in configuration: StoredConfiguration) -> StoredDefinition? {
        let stored: Versioned<Self>? = configuration.record(key)
        return stored.map { ($0.record, $0.revision) }
    }

    package var tombstone: Self {
        var tombstone = self
        tombstone.isDeleted = true
        return tombstone
    }
}

extension StoredConfiguration {
    /// The definitions of all kinds, with their tombstones.
    package var definitions: [StoredDefinition] {
        func erased(_ all: [Versioned<some ManagedDefinition>]) -> [StoredDefinition] {
            all.map { ($0.record, $0.revision) }
        }
        return erased(connectors) + erased(streams()) + erased(groups())
    }

    /// The revision at which `definitions` has last changed.
    var definitionsRevision: UInt64 {
        max(revision(of: .connector), revision(of: .stream), revision(of: .group))
    }
}
