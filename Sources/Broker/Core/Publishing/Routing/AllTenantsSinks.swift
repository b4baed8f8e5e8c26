import Dist
import Inbox
import MQTT
import NodeAPI
import Policy

/// This worker's copy of the sinks for all tenants. Their filters are in the configuration, so a
/// new tenant needs no route.
///
/// Owned by one worker, and bounded by the number of sinks.
struct AllTenantsSinks {
    /// Whether it has every sink that was stored before this process started.
    private(set) var isCurrent = false
    private var revision: UInt64 = 0
    private var queues: [(id: [UInt8], limits: QueueLimits)] = []

    /// Returns the receivers of the sinks, or nil if no sink has changed.
    mutating func update(_ configuration: StoredConfiguration?, isCurrent: Bool)
        -> [CommonReceiver]?
    {
        self.isCurrent = isCurrent
        guard let configuration, configuration.revision(of: .connector) != revision else {
            return nil
        }
        revision = configuration.revision(of: .connector)
        queues = []
        var receivers: [CommonReceiver] = []
        for sink in configuration.sinksForAllTenants {
            guard let routes = sink.allTenants, let limits = sink.tenantQueueLimits else {
                continue
            }
            queues.append((sink.tenantQueueID, limits))
            // As in the route of any sink, the QoS tells whether a full queue holds publishers.
            receivers.append(
                CommonReceiver(
                    clientID: sink.tenantQueueID, filters: routes.filters,
                    maximumQoS: routes.dropsOldest ? .atMostOnce : .atLeastOnce))
        }
        return receivers
    }

    /// Returns `terms` with the limits of a tenant's queue, or nil if its sink has been deleted.
    @inline(never)
    func terms(_ terms: InsertTerms, forQueue id: UnsafeRawBufferPointer) -> InsertTerms? {
        guard let queue = queues.first(where: { $0.id.elementsEqual(id) }) else { return nil }
        var own = InsertTerms(
            limits: queue.limits, backlogBytesMax: terms.backlogBytesMax,
            tenantLevel: terms.tenantLevel.forFetchedQueue)
        own.isAwaited = terms.isAwaited
        own.holdsWhenFull = terms.holdsWhenFull
        return own
    }
}
