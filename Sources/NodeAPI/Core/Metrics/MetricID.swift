/// Identifies one metric that a worker reports. The raw value is its index in `MetricsSnapshot`.
/// Names and descriptions are in `MetricTable`.
package enum MetricID: UInt8, CaseIterable, Sendable {
    // Clients.
    case connectionsAccepted, connectionsClosed, connectionsOpen, sessionsLive
    case connectsShed, clientsShed
    case storedSessions, storedSessionsAttached, subscriptions, storedSubscriptions
    // Packets and messages.
    case packetsIn, packetsOut, badPackets, publishesIn, publishesOut, publishBytesOut
    case unmatched, queued, parked, parkedBytes, strayAcknowledgements
    case deliveriesSent, deliveriesReceived, deliveriesLost, publishesStale, groupPushes
    // Ranges.
    case storedMessages, storedMessageBytes
    case rangesLed, rangeTerms, rangesWithoutLeader, retainedTopics, retainedBytes, retainedSet
    case publishesOpen, operationsOpen, routeQueriesOpen
    case staleRoutes, insertsRefused, routesLeftBehind, outcomesUnknown, damagedFrames
    case eventsOverflowed, adminRequests
    // The loop.
    case lateTurns, turns, turnNanosecondsAverage, turnNanosecondsLongest, bytesIn, bytesOut, reads,
        sends
    case wakes, pauses, mailDeferred, acceptPauses, connectionsRefused
    /// Never reported. It keeps the numbers of the later cases, which nodes exchange.
    case unused57
    case poolBytesInUse, poolBytesKept
    // Memory by owner, in bytes.
    case memorySessions, memoryNames, memoryColdStates, memoryConnections, memoryTimers
    case memorySubscriptions, memoryRoutes, memoryRouteCache, memoryOwners, memoryStoredSessions
    case memoryRetained, memoryPublishes, memoryMail
    case memoryBlocksUsed, memoryBlocksKept, memoryReceiveBuffers
    // The cluster.
    case toleratedFailures
    // Events for MQTT topics.
    case topicEventsPublished, topicEventsDiscarded
    // See `ServiceMetric.Slot`. The services describe these, so `MetricTable` has no rows for them.
    case serviceSlot1, serviceSlot2, serviceSlot3, serviceSlot4
    // Nodes and links. New cases go at the end, because raw values travel between nodes.
    case nodes, nodesUnreachable, snapshotsSent, snapshotsInstalled
    case linkBytesIn, linkBytesOut, linkBytesResent, linkBlocksDropped, linksOpened
    case linkBacklogBytes
    // Storage.
    case diskFree, diskTotal, diskFull, logBytes, logBytesWritten, logQueueBytes
    case rocksFileBytes, rocksPendingCompactionBytes, rocksCompactions, rocksBlockCacheBytes
    case rocksErrors
    // The node.
    case loops, memoryUsed, memoryLimit, queuedBytes
    // TLS.
    case tlsHandshakes, tlsResumptions, tlsHandshakesWaiting
    // Replica verification.
    case verifications, verificationsIncomplete, verificationsUnresolved
    case replicasDiverged, replicasDamaged, damagedStateKept
    // Roles.
    case frontNodes, storeNodes
    // Budgets.
    case memoryBuffered, memoryBufferBudget, queueBudgetUsed, queueBudget, rangesUsed
    // The machine.
    case clockJumps, clockSkew, diskSlow
    // Compact TLS.
    case tlsCompactConnections
    // Streams.
    case streamReaders, streamMessages, streamGaps
    // More memory by owner.
    case memoryStoredParts, memoryWills, memoryMessages, memoryStoreChanges, memoryStoreCache
    // Zones.
    case zones, zonesNeeded
    // Fitness.
    case nodeUnfit
    // The carrier.
    case loopsCarried, carrierChanges
    // Direct delivery.
    case deliveriesDirect, handedBackSlow, handedBackBusy, handedBackRefused, handedBackClosed
    case handedBackUninvited, handedBackNodeLost
}

/// The name, help text and aggregation rule of a metric.
package struct MetricDescriptor: Sendable {
    /// How the values of all loops are aggregated.
    package enum Kind: Sendable {
        /// Monotonically increasing; summed over the loops.
        case counter
        /// Summed over the loops.
        case gauge
        /// Measured in nanoseconds and reported in seconds, separately for each loop.
        case loopTime
        /// Every worker reports the same value, so one of them is used.
        case common
        /// Bytes, summed over the loops. Reported in the single metric `memory_bytes`, with the
        /// name as its `owner` label.
        case memory
        /// Like `memory`, for the counter `deliveries_handed_back_total` and its label `cause`.
        case handedBack
    }

    package let metric: MetricID
    /// The metric name without the `apus_` prefix. Counters get the suffix `_total`.
    package let name: String
    package let kind: Kind
    package let help: String

    init(_ metric: MetricID, _ name: String, _ kind: Kind, _ help: String) {
        self.metric = metric
        self.name = name
        self.kind = kind
        self.help = help
    }
}

/// The descriptors of the loops' metrics, one each. A test checks the table against the enum.
package enum MetricTable {
    package static let rows: [MetricDescriptor] =
        sections.flatMap(\.rows) + memoryRows + handBackRows

    static let sections: [(title: String, rows: [MetricDescriptor])] = [
        ("Clients", clientRows), ("Messages", messageRows), ("Ranges", rangeRows),
        ("Nodes and links", linkRows), ("Storage", storageRows), ("Event delivery", eventRows),
        ("Loops and memory", loopRows),
    ]

    /// The metrics of stored data, which every replica of a range counts.
    package static let replicated: [MetricID] = [
        .storedSessions, .storedSubscriptions, .storedMessages, .storedMessageBytes,
        .retainedTopics,
    ]

    /// The help text suffix for a metric that every node with a replica of the same range counts.
    private static let perReplicaSuffix =
        ", in the ranges replicated on this node. Across nodes, take the maximum, "
        + "not the sum."

    private static let clientRows = [
        MetricDescriptor(
            .connectionsAccepted, "connections_accepted", .counter, "Connections accepted."),
        MetricDescriptor(.connectionsClosed, "connections_closed", .counter, "Connections closed."),
        MetricDescriptor(
            .connectionsOpen, "connections", .gauge,
            "Open connections, including those that have not sent CONNECT."),
        MetricDescriptor(
            .connectsShed, "connects_shed", .counter,
            "CONNECTs refused because the node had no capacity for more clients."),
        MetricDescriptor(
            .clientsShed, "clients_shed", .counter,
            "Clients disconnected because memory was exhausted."),
        MetricDescriptor(
            .sessionsLive, "sessions_connected", .gauge, "Sessions with a live connection."),
        MetricDescriptor(
            .storedSessions, "sessions_stored", .gauge,
            "Persistent sessions, connected or not" + perReplicaSuffix),
        MetricDescriptor(
            .storedSessionsAttached, "sessions_stored_connected", .gauge,
            "Persistent sessions that are connected."),
        MetricDescriptor(
            .subscriptions, "subscriptions", .gauge,
            "Subscriptions of transient sessions that are connected."),
        MetricDescriptor(
            .storedSubscriptions, "subscriptions_stored", .gauge,
            "Subscriptions of persistent sessions."),
    ]

    private static let messageRows = [
        MetricDescriptor(.packetsIn, "packets_received", .counter, "Control packets received."),
        MetricDescriptor(
            .packetsOut, "packets_sent", .counter, "Control packets sent, excluding PUBLISH."),
        MetricDescriptor(
            .badPackets, "packets_bad", .counter, "Packets that violated the protocol."),
        MetricDescriptor(.publishesIn, "publishes_received", .counter, "PUBLISH packets received."),
        MetricDescriptor(.publishesOut, "publishes_sent", .counter, "PUBLISH packets sent."),
        MetricDescriptor(
            .publishBytesOut, "publish_bytes_sent", .counter, "Bytes of PUBLISH packets sent."),
        MetricDescriptor(
            .unmatched, "publishes_unmatched", .counter, "Messages with no matching subscriber."),
        MetricDescriptor(
            .queued, "messages_queued", .counter,
            "Messages that had to wait in the queue of a transient session."),
        MetricDescriptor(
            .queuedBytes, "session_queue_bytes", .gauge,
            "Bytes of messages waiting in the queues of transient sessions."),
        MetricDescriptor(
            .parked, "publishes_parked", .counter,
            "Messages that had to wait for a route lookup."),
        MetricDescriptor(
            .parkedBytes, "parked_bytes", .gauge, "Bytes of messages waiting for a route lookup."),
        MetricDescriptor(
            .strayAcknowledgements, "acknowledgements_stray", .counter,
            "Acknowledgements for unknown packet identifiers."),
        MetricDescriptor(
            .deliveriesSent, "deliveries_sent", .counter, "Messages sent to another loop."),
        MetricDescriptor(
            .deliveriesReceived, "deliveries_received", .counter,
            "Messages received from another loop."),
        MetricDescriptor(
            .deliveriesLost, "deliveries_lost", .counter,
            "Messages sent to a node that died before acknowledging them, and QoS 0 messages "
                + "dropped because newer messages overtook them after a leader change."),
        MetricDescriptor(
            .deliveriesDirect, "deliveries_direct", .counter,
            "Messages that a persistent subscriber acknowledged before they were stored. The "
                + "publisher's node counts them."),
        MetricDescriptor(
            .publishesStale, "publishes_stale", .counter,
            "QoS 0 messages routed while this node was isolated from the route ranges' leaders."),
        MetricDescriptor(
            .groupPushes, "group_pushes", .counter, "Messages pushed to members of shared groups."),
        MetricDescriptor(
            .streamReaders, "stream_readers", .gauge, "Replays of streams by connected clients."),
        MetricDescriptor(
            .streamMessages, "stream_replayed_messages", .counter,
            "Messages that were read for those replays."),
        MetricDescriptor(
            .streamGaps, "stream_gaps", .counter,
            "Times that a stream had trimmed messages before a client read them."),
    ]

    private static let rangeRows = [
        MetricDescriptor(
            .storedMessages, "messages_stored", .gauge,
            "Messages queued for persistent sessions" + perReplicaSuffix),
        MetricDescriptor(
            .storedMessageBytes, "message_bytes_stored", .gauge,
            "Bytes of messages queued for persistent sessions."),
        MetricDescriptor(.rangesLed, "ranges_led", .gauge, "Ranges whose leader is on this node."),
        MetricDescriptor(
            .rangeTerms, "range_terms", .gauge,
            "Sum of the Raft terms of the replicas on this node: it rises with every election."),
        MetricDescriptor(
            .rangesWithoutLeader, "ranges_without_leader", .common,
            "Ranges without a leader, as far as this node knows."),
        MetricDescriptor(
            .toleratedFailures, "cluster_tolerated_failures", .common,
            "How many more nodes can fail without any range losing its quorum."),
        MetricDescriptor(
            .retainedTopics, "retained_topics", .gauge,
            "Topics with a retained message" + perReplicaSuffix),
        MetricDescriptor(
            .retainedBytes, "retained_index_bytes", .gauge,
            "Memory used by the index of retained topics."),
        MetricDescriptor(
            .retainedSet, "retained_set", .counter, "Retained messages set or cleared."),
        MetricDescriptor(
            .publishesOpen, "publishes_open", .gauge,
            "Messages whose receivers have not all acknowledged."),
        MetricDescriptor(
            .operationsOpen, "operations_open", .gauge,
            "Commands and queries to ranges that are waiting for a response."),
        MetricDescriptor(
            .routeQueriesOpen, "route_questions_open", .gauge,
            "Topics with a route lookup in flight."),
        MetricDescriptor(.staleRoutes, "routes_stale", .counter, "Routes that led to no session."),
        MetricDescriptor(
            .insertsRefused, "inserts_refused", .counter,
            "Messages for persistent sessions that a range did not accept."),
        MetricDescriptor(
            .routesLeftBehind, "routes_left_behind", .counter,
            "Routes whose removal was abandoned."),
        MetricDescriptor(
            .outcomesUnknown, "outcomes_unknown", .counter,
            "Commands with an unknown outcome; the connection was closed."),
        MetricDescriptor(.damagedFrames, "frames_damaged", .counter, "Malformed internal frames."),
        MetricDescriptor(
            .eventsOverflowed, "events_overflowed", .counter,
            "Events dropped because the event queue was full."),
        MetricDescriptor(
            .adminRequests, "door_requests", .counter,
            "Internal requests made by the HTTP API and the $SYS publisher."),
    ]

    private static let linkRows = [
        MetricDescriptor(
            .nodes, "cluster_nodes", .common, "Members of the cluster, as far as this node knows."),
        MetricDescriptor(
            .nodesUnreachable, "cluster_nodes_unreachable", .common,
            "Members that this node cannot reach."),
        MetricDescriptor(
            .frontNodes, "cluster_front_nodes", .common, "Running members with the role front."),
        MetricDescriptor(
            .storeNodes, "cluster_store_nodes", .common, "Members with the role store."),
        MetricDescriptor(.zones, "cluster_zones", .common, "Zones that the members name."),
        MetricDescriptor(
            .zonesNeeded, "cluster_zones_needed", .common,
            "Zones whose failure would cost a range its quorum, or leave no node for clients."),
        MetricDescriptor(
            .snapshotsSent, "snapshots_sent", .counter, "Range snapshots sent to other nodes."),
        MetricDescriptor(
            .snapshotsInstalled, "snapshots_installed", .counter,
            "Range snapshots installed on this node."),
        MetricDescriptor(
            .linkBytesIn, "link_received_bytes", .counter, "Bytes received from other nodes."),
        MetricDescriptor(.linkBytesOut, "link_sent_bytes", .counter, "Bytes sent to other nodes."),
        MetricDescriptor(
            .linkBytesResent, "link_resent_bytes", .counter,
            "Bytes sent again after a link was reconnected."),
        MetricDescriptor(
            .linkBlocksDropped, "link_blocks_dropped", .counter,
            "Best-effort blocks dropped because their link was down or full."),
        MetricDescriptor(
            .linksOpened, "links_opened", .counter, "Links established to other nodes."),
        MetricDescriptor(
            .linkBacklogBytes, "link_backlog_bytes", .gauge,
            "Bytes that other nodes have not yet confirmed."),
    ]

    private static let storageRows = [
        MetricDescriptor(
            .diskFree, "disk_free_bytes", .common,
            "Free space on the data disk; 0 with storage: memory."),
        MetricDescriptor(
            .diskTotal, "disk_size_bytes", .common, "Size of the data disk; 0 with storage: memory."
        ),
        MetricDescriptor(
            .diskFull, "disk_full", .common, "1 while free space is below limits.diskReserve."),
        MetricDescriptor(
            .logBytes, "log_size_bytes", .gauge,
            "Size of the log on disk."),
        MetricDescriptor(
            .logBytesWritten, "log_written_bytes", .counter, "Bytes appended to the log."),
        MetricDescriptor(
            .logQueueBytes, "log_queue_bytes", .gauge, "Bytes waiting to be appended to the log."),
        MetricDescriptor(
            .rocksFileBytes, "rocksdb_file_bytes", .gauge, "Size of RocksDB's table files."),
        MetricDescriptor(
            .rocksPendingCompactionBytes, "rocksdb_pending_compaction_bytes", .gauge,
            "Estimated bytes that RocksDB has yet to compact."),
        MetricDescriptor(
            .rocksCompactions, "rocksdb_compactions_running", .gauge, "Compactions in progress."),
        MetricDescriptor(
            .rocksBlockCacheBytes, "rocksdb_block_cache_bytes", .gauge,
            "Memory used by RocksDB's block cache."),
        MetricDescriptor(
            .rocksErrors, "rocksdb_errors", .counter, "Errors in RocksDB's background work."),
        MetricDescriptor(
            .verifications, "verifications", .counter, "Verifications of ranges led by this node."),
        MetricDescriptor(
            .verificationsIncomplete, "verifications_incomplete", .counter,
            "Verifications that found no fault, but in which a replica gave no checksum."),
        MetricDescriptor(
            .verificationsUnresolved, "verifications_unresolved", .counter,
            "Verifications that found a fault that no sound majority can repair."),
        MetricDescriptor(
            .replicasDiverged, "replicas_diverged", .counter,
            "Replicas that a verification found to differ from the majority."),
        MetricDescriptor(
            .replicasDamaged, "replicas_damaged", .counter,
            "Replicas whose files a verification found damaged."),
        MetricDescriptor(
            .damagedStateKept, "damaged_state_kept", .gauge,
            "1 from the replacement of a damaged state store until state/damaged is deleted."),
        MetricDescriptor(
            .clockJumps, "clock_jumps", .counter, "Steps of the system clock by a second or more."),
        MetricDescriptor(
            .clockSkew, "clock_skew_seconds", .gauge,
            "The distance of this node's clock from the other nodes'; 0 up to two seconds."),
        MetricDescriptor(
            .diskSlow, "disk_slow", .gauge,
            "1 while the disk hangs, or is far slower than those of the other nodes."),
        MetricDescriptor(
            .nodeUnfit, "node_unfit", .common,
            "1 while the node should lead no range, including the hold-off after a fault."),
    ]

    private static let eventRows = [
        MetricDescriptor(
            .topicEventsPublished, "topic_events_published", .counter,
            "Events published below $SYS/events."),
        MetricDescriptor(
            .topicEventsDiscarded, "topic_events_discarded", .counter,
            "Events that did not reach every subscriber below $SYS/events."),
    ]

    private static let loopRows = [
        MetricDescriptor(.loops, "loops", .common, "Worker loops."),
        MetricDescriptor(
            .loopsCarried, "loops_carried", .gauge,
            "Worker loops that share one thread, because the load is light (carryLoops)."),
        MetricDescriptor(
            .carrierChanges, "carrier_changes", .counter,
            "Times that the loops began or ceased to share one thread."),
        MetricDescriptor(
            .memoryUsed, "memory_used_bytes", .common,
            "Memory that counts towards limits.memory, including the kernel's for connections."),
        MetricDescriptor(
            .memoryLimit, "memory_limit_bytes", .common, "limits.memory; 0 if there is none."),
        MetricDescriptor(
            .memoryBuffered, "memory_buffered_bytes", .common,
            "Memory of messages on their way to clients. A shared message counts once."),
        MetricDescriptor(
            .memoryBufferBudget, "memory_buffer_budget_bytes", .common,
            "The part of limits.memory that tenants divide for those messages."),
        MetricDescriptor(
            .queueBudgetUsed, "queue_budget_used_bytes", .common,
            "What persistent sessions and their queues count against limits.queuedBytes."),
        MetricDescriptor(
            .queueBudget, "queue_budget_bytes", .common,
            "limits.queuedBytes, or its automatic value."),
        MetricDescriptor(
            .rangesUsed, "ranges_used_percent", .common,
            "Ranges of the largest store, as a percentage of cluster.balancer.rangesMax."),
        MetricDescriptor(
            .lateTurns, "loop_turns_late", .counter,
            "Event loop iterations that took longer than limits.loopLag."),
        MetricDescriptor(.turns, "loop_turns", .counter, "Event loop iterations."),
        MetricDescriptor(
            .turnNanosecondsAverage, "loop_turn_seconds_average", .loopTime,
            "Moving average of the duration of an event loop iteration."),
        MetricDescriptor(
            .turnNanosecondsLongest, "loop_turn_seconds_longest", .loopTime,
            "Duration of the longest event loop iteration since startup."),
        MetricDescriptor(.bytesIn, "bytes_received", .counter, "Bytes read from clients."),
        MetricDescriptor(.bytesOut, "bytes_sent", .counter, "Bytes written to clients."),
        MetricDescriptor(.reads, "socket_reads", .counter, "Socket reads that returned data."),
        MetricDescriptor(.sends, "socket_sends", .counter, "Socket sends submitted to the kernel."),
        MetricDescriptor(.wakes, "loop_wakes", .counter, "Times that another thread woke a loop."),
        MetricDescriptor(
            .pauses, "loop_pauses", .counter,
            "Times that a busy loop paused to batch events (gatherEvents)."),
        MetricDescriptor(
            .mailDeferred, "mail_deferred", .counter,
            "Loop iterations in which messages between loops had to wait."),
        MetricDescriptor(
            .acceptPauses, "accept_pauses", .counter,
            "Times that accepting paused because no file descriptor was available."),
        MetricDescriptor(
            .tlsHandshakes, "tls_handshakes", .counter,
            "Completed TLS handshakes of MQTT listeners and worker links."),
        MetricDescriptor(
            .tlsResumptions, "tls_resumptions", .counter,
            "TLS handshakes in which a client resumed a session."),
        MetricDescriptor(
            .tlsHandshakesWaiting, "tls_handshakes_waiting", .gauge,
            "Clients that wait for their TLS handshake to start."),
        MetricDescriptor(
            .tlsCompactConnections, "tls_compact_connections", .gauge,
            "TLS connections that a compact listener has taken over from OpenSSL."),
        MetricDescriptor(
            .connectionsRefused, "connections_refused", .counter,
            "Connections refused because a loop was full."),
        MetricDescriptor(
            .poolBytesInUse, "pool_bytes_in_use", .gauge, "Bytes of pooled blocks in use."),
        MetricDescriptor(
            .poolBytesKept, "pool_bytes_kept", .gauge, "Bytes of pooled blocks kept for reuse."),
    ]

    /// Memory use by owner. Not included: code, stacks, the loops' scratch buffers, allocator
    /// rounding, and free memory that the allocator keeps.
    package static let handBackRows = [
        MetricDescriptor(
            .handedBackSlow, "slow", .handedBack, "The subscriber did not acknowledge in time."),
        MetricDescriptor(
            .handedBackBusy, "busy", .handedBack,
            "Its window or its socket was full, or older messages were still on their way."),
        MetricDescriptor(
            .handedBackRefused, "refused", .handedBack,
            "It may not read the message, or the message has expired or is too large for it."),
        MetricDescriptor(
            .handedBackClosed, "closed", .handedBack, "It has disconnected or unsubscribed."),
        MetricDescriptor(
            .handedBackUninvited, "uninvited", .handedBack,
            "An earlier message to it was handed back."),
        MetricDescriptor(.handedBackNodeLost, "nodeLost", .handedBack, "Its node has died."),
    ]

    package static let memoryRows = [
        MetricDescriptor(
            .memorySessions, "sessions", .memory, "Session slots, in use or not."),
        MetricDescriptor(
            .memoryNames, "session_names", .memory, "Client identifiers and user names of sessions."
        ),
        MetricDescriptor(
            .memoryColdStates, "session_extras", .memory,
            "Optional session state: aliases, persistent and shared state."),
        MetricDescriptor(
            .memoryConnections, "connections", .memory,
            "Connection records, in use or not, and an estimate of their TLS state."),
        MetricDescriptor(.memoryTimers, "timers", .memory, "Timers of sessions and connections."),
        MetricDescriptor(
            .memorySubscriptions, "subscriptions", .memory,
            "Topic filters of transient sessions and their subscriber lists."),
        MetricDescriptor(.memoryRoutes, "routes", .memory, "Routes of the ranges hosted here."),
        MetricDescriptor(
            .memoryRouteCache, "route_cache", .memory, "Cached receivers of topics."),
        MetricDescriptor(
            .memoryOwners, "owners", .memory,
            "The map from client identifiers to their connections."),
        MetricDescriptor(
            .memoryStoredSessions, "sessions_stored", .memory,
            "Records of persistent sessions, excluding their queues."),
        MetricDescriptor(
            .memoryStoredParts, "sessions_stored_parts", .memory,
            "Names, subscriptions, wills and queue indexes of stored sessions."),
        MetricDescriptor(.memoryWills, "wills", .memory, "Will messages of connected clients."),
        MetricDescriptor(
            .memoryMessages, "messages", .memory, "Messages that wait for their clients."),
        MetricDescriptor(
            .memoryStoreChanges, "store_changes", .memory,
            "Stored changes that await the next checkpoint."),
        MetricDescriptor(.memoryStoreCache, "store_cache", .memory, "RocksDB's block cache."),
        MetricDescriptor(.memoryRetained, "retained", .memory, "The index of retained topics."),
        MetricDescriptor(
            .memoryPublishes, "publishes", .memory,
            "In-flight messages, commands and queries."),
        MetricDescriptor(.memoryMail, "mail", .memory, "Frames that a loop sends to itself."),
        MetricDescriptor(
            .memoryBlocksUsed, "blocks_used", .memory,
            "Blocks holding input, output and messages between loops."),
        MetricDescriptor(.memoryBlocksKept, "blocks_kept", .memory, "Blocks kept for reuse."),
        MetricDescriptor(
            .memoryReceiveBuffers, "receive_buffers", .memory,
            "Buffers into which the kernel writes received data, resident or not."),
    ]
}
