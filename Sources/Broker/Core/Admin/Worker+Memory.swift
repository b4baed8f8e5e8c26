import Dist
import Inbox
import Retain

/// What the worker's tables hold, by owner: a few sums when somebody asks, nothing before.
extension Worker {
    func fillMemory(_ snapshot: inout MetricsSnapshot) {
        snapshot[.memorySessions] = UInt64(
            sessions.byteCount + liveGenerations.capacity * MemoryLayout<UInt32>.stride)
        snapshot[.memoryNames] = UInt64(clamping: nameBytes)
        snapshot[.memoryColdStates] = UInt64(clamping: coldStateCount * SessionColdState.byteCount)
        snapshot[.memoryTimers] = UInt64(timers.byteCount)
        snapshot[.memorySubscriptions] = UInt64(filters.byteCount)
        snapshot[.memoryRouteCache] = UInt64(routes.byteCount)
        snapshot[.memoryPublishes] = UInt64(
            trackers.byteCount + operations.byteCount + parkedBytes)
        host.forEachMachine { _, machine in
            if let inbox = machine as? InboxMachine {
                snapshot[.memoryOwners] += UInt64(inbox.ownerBytes)
                snapshot[.memoryStoredSessions] += UInt64(inbox.recordBytes)
            } else if let retain = machine as? RetainMachine {
                snapshot[.memoryRetained] += UInt64(retain.byteCount)
            } else if let dist = machine as? DistMachine {
                snapshot[.memoryRoutes] += UInt64(dist.byteCount)
            }
        }
    }
}

/// Bytes that an idle connection costs in the tables of its worker: a test holds them.
package enum IdleSizes {
    package static var session: Int { MemoryLayout<Session>.stride }
    package static var sessionMachine: Int { MemoryLayout<InflightWindows>.stride }
}
