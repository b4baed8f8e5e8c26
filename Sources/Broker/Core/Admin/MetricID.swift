/// One number that a worker tells of itself. The raw value is its place in `MetricsSnapshot`; names
/// and meaning for people are in `MetricTable`.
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
    case wakes, pauses, mailDeferred, acceptPauses, connectionsRefused, bufferShortages
    case poolBytesInUse, poolBytesKept
    // Memory by owner, in bytes.
    case memorySessions, memoryNames, memoryColdStates, memoryConnections, memoryTimers
    case memorySubscriptions, memoryRoutes, memoryRouteCache, memoryOwners, memoryStoredSessions
    case memoryRetained, memoryPublishes, memoryMail
    case memoryBlocksUsed, memoryBlocksKept, memoryReceiveBuffers
    // The cluster.
    case toleratedFailures
}

/// How a figure is named, explained and added up.
package struct MetricDescriptor: Sendable {
    /// What becomes of it over all loops.
    package enum Kind: Sendable {
        /// Only rises; summed.
        case counter
        /// Summed.
        case gauge
        /// Nanoseconds, shown as seconds, for each loop apart.
        case loopTime
        /// Every worker counts the same: one of them is taken.
        case common
        /// Bytes: summed, and shown in one metric, `memory_bytes`, with the name as the owner.
        case memory
    }

    package let metric: MetricID
    /// In metrics, behind `apus_`; counters get `_total` behind it.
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

/// Every figure, one row each; a test compares it with the enum.
package enum MetricTable {
    package static let rows: [MetricDescriptor] =
        clientRows + messageRows + rangeRows + loopRows + memoryRows

    /// Ends the help of a figure of which nodes with a replica of the same range have the same.
    private static let ofReplicas =
        ", as far as this node has replicas of their ranges: of several nodes take the maximum, "
        + "not the sum."

    private static let clientRows = [
        MetricDescriptor(
            .connectionsAccepted, "connections_accepted", .counter, "Connections accepted."),
        MetricDescriptor(.connectionsClosed, "connections_closed", .counter, "Connections closed."),
        MetricDescriptor(
            .connectionsOpen, "connections", .gauge,
            "Connections, those that have not sent CONNECT included."),
        MetricDescriptor(
            .connectsShed, "connects_shed", .counter,
            "CONNECTs refused because the node had no room for more."),
        MetricDescriptor(
            .clientsShed, "clients_shed", .counter,
            "Clients disconnected because memory was used up."),
        MetricDescriptor(
            .sessionsLive, "sessions_connected", .gauge, "Sessions with a live connection."),
        MetricDescriptor(
            .storedSessions, "sessions_stored", .gauge,
            "Stored sessions, connected or not" + ofReplicas),
        MetricDescriptor(
            .storedSessionsAttached, "sessions_stored_connected", .gauge,
            "Stored sessions that are connected."),
        MetricDescriptor(
            .subscriptions, "subscriptions", .gauge,
            "Subscriptions of transient sessions that are connected."),
        MetricDescriptor(
            .storedSubscriptions, "subscriptions_stored", .gauge,
            "Subscriptions of stored sessions."),
    ]

    private static let messageRows = [
        MetricDescriptor(.packetsIn, "packets_received", .counter, "Control packets received."),
        MetricDescriptor(
            .packetsOut, "packets_sent", .counter, "Control packets sent, PUBLISH excepted."),
        MetricDescriptor(
            .badPackets, "packets_bad", .counter, "Packets that broke the rules of the protocol."),
        MetricDescriptor(.publishesIn, "publishes_received", .counter, "PUBLISH packets received."),
        MetricDescriptor(.publishesOut, "publishes_sent", .counter, "PUBLISH packets sent."),
        MetricDescriptor(
            .publishBytesOut, "publish_bytes_sent", .counter, "Bytes of PUBLISH packets sent."),
        MetricDescriptor(
            .unmatched, "publishes_unmatched", .counter, "Messages that nobody receives."),
        MetricDescriptor(
            .queued, "messages_queued", .counter,
            "Messages that had to wait in the queue of a transient session."),
        MetricDescriptor(
            .parked, "publishes_parked", .counter,
            "Messages that waited for the routes of their topic."),
        MetricDescriptor(
            .parkedBytes, "parked_bytes", .gauge, "Bytes of messages that wait for that."),
        MetricDescriptor(
            .strayAcknowledgements, "acknowledgements_stray", .counter,
            "Acknowledgements for packet identifiers that nothing is known of."),
        MetricDescriptor(
            .deliveriesSent, "deliveries_sent", .counter, "Messages handed to another loop."),
        MetricDescriptor(
            .deliveriesReceived, "deliveries_received", .counter,
            "Messages taken from another loop."),
        MetricDescriptor(
            .deliveriesLost, "deliveries_lost", .counter,
            "Messages handed to a node that died before it had acknowledged them, and QoS 0 that "
                + "newer messages had overtaken on their way through another leader."),
        MetricDescriptor(
            .publishesStale, "publishes_stale", .counter,
            "QoS 0 messages routed while this node was isolated from the leaders of the routes."),
        MetricDescriptor(
            .groupPushes, "group_pushes", .counter, "Messages pushed to members of shared groups."),
    ]

    private static let rangeRows = [
        MetricDescriptor(
            .storedMessages, "messages_stored", .gauge,
            "Messages in the queues of stored sessions" + ofReplicas),
        MetricDescriptor(
            .storedMessageBytes, "message_bytes_stored", .gauge, "Bytes of those messages."),
        MetricDescriptor(.rangesLed, "ranges_led", .gauge, "Ranges whose leader is on this node."),
        MetricDescriptor(
            .rangeTerms, "range_terms", .gauge,
            "Sum of the Raft terms of the replicas on this node: it rises with every election."),
        MetricDescriptor(
            .rangesWithoutLeader, "ranges_without_leader", .common,
            "Ranges that nobody leads, as far as this node knows."),
        MetricDescriptor(
            .toleratedFailures, "cluster_tolerated_failures", .common,
            "Further nodes that may fail with a majority left in every range."),
        MetricDescriptor(
            .retainedTopics, "retained_topics", .gauge,
            "Topics with a retained message" + ofReplicas),
        MetricDescriptor(
            .retainedBytes, "retained_index_bytes", .gauge, "Memory of the topics' index."),
        MetricDescriptor(
            .retainedSet, "retained_set", .counter, "Retained messages set or cleared."),
        MetricDescriptor(
            .publishesOpen, "publishes_open", .gauge,
            "Messages whose receivers have not all acknowledged."),
        MetricDescriptor(
            .operationsOpen, "operations_open", .gauge,
            "Commands and questions to ranges without an answer."),
        MetricDescriptor(
            .routeQueriesOpen, "route_questions_open", .gauge,
            "Topics whose routes are being asked for."),
        MetricDescriptor(.staleRoutes, "routes_stale", .counter, "Routes that led to no session."),
        MetricDescriptor(
            .insertsRefused, "inserts_refused", .counter,
            "Messages for stored sessions that a range did not take."),
        MetricDescriptor(
            .routesLeftBehind, "routes_left_behind", .counter,
            "Routes whose removal was given up."),
        MetricDescriptor(
            .outcomesUnknown, "outcomes_unknown", .counter,
            "Commands whose outcome could not be learnt; the connection was closed."),
        MetricDescriptor(.damagedFrames, "frames_damaged", .counter, "Frames that made no sense."),
        MetricDescriptor(
            .eventsOverflowed, "events_overflowed", .counter,
            "Events that no sink got because too many waited."),
        MetricDescriptor(
            .adminRequests, "door_requests", .counter, "Requests of the API and the $SYS topics."),
    ]

    private static let loopRows = [
        MetricDescriptor(
            .lateTurns, "loop_turns_late", .counter,
            "Turns that took longer than the limit for a loop's lag."),
        MetricDescriptor(.turns, "loop_turns", .counter, "Turns of the loops."),
        MetricDescriptor(
            .turnNanosecondsAverage, "loop_turn_seconds_average", .loopTime,
            "Moving average of the time that a turn takes."),
        MetricDescriptor(
            .turnNanosecondsLongest, "loop_turn_seconds_longest", .loopTime,
            "The longest turn since the start."),
        MetricDescriptor(.bytesIn, "bytes_received", .counter, "Bytes read from clients."),
        MetricDescriptor(.bytesOut, "bytes_sent", .counter, "Bytes written to clients."),
        MetricDescriptor(.reads, "socket_reads", .counter, "Receives that brought bytes."),
        MetricDescriptor(.sends, "socket_sends", .counter, "Sends asked of the kernel."),
        MetricDescriptor(.wakes, "loop_wakes", .counter, "Times that another thread woke a loop."),
        MetricDescriptor(
            .pauses, "loop_pauses", .counter,
            "Times that a busy loop let events gather (gatherEvents)."),
        MetricDescriptor(
            .mailDeferred, "mail_deferred", .counter,
            "Turns in which mail between loops had to wait."),
        MetricDescriptor(
            .acceptPauses, "accept_pauses", .counter,
            "Times that accepting paused for want of file descriptors."),
        MetricDescriptor(
            .connectionsRefused, "connections_refused", .counter,
            "Connections turned away by a loop that is full."),
        MetricDescriptor(
            .bufferShortages, "receive_buffer_shortages", .counter,
            "Times that io_uring had no receive buffer left."),
        MetricDescriptor(
            .poolBytesInUse, "pool_bytes_in_use", .gauge, "Bytes of pooled blocks in use."),
        MetricDescriptor(
            .poolBytesKept, "pool_bytes_kept", .gauge, "Bytes of pooled blocks kept for reuse."),
    ]

    /// Bytes by owner. What they do not name: code, stacks, the loops' scratch, rounding of the
    /// allocator and memory that it keeps.
    package static let memoryRows = [
        MetricDescriptor(
            .memorySessions, "sessions", .memory, "Cells of sessions, in use or not."),
        MetricDescriptor(
            .memoryNames, "session_names", .memory, "Client identifiers and users of sessions."),
        MetricDescriptor(
            .memoryColdStates, "session_extras", .memory,
            "What few sessions need: wills, aliases, stored and shared state."),
        MetricDescriptor(
            .memoryConnections, "connections", .memory, "Records of connections, in use or not."),
        MetricDescriptor(.memoryTimers, "timers", .memory, "Timers of sessions and connections."),
        MetricDescriptor(
            .memorySubscriptions, "subscriptions", .memory,
            "Filters of transient sessions and who has them."),
        MetricDescriptor(.memoryRoutes, "routes", .memory, "Routes of the ranges at home here."),
        MetricDescriptor(
            .memoryRouteCache, "route_cache", .memory, "Topics whose receivers are known."),
        MetricDescriptor(
            .memoryOwners, "owners", .memory, "Which connection each client identifier has."),
        MetricDescriptor(
            .memoryStoredSessions, "sessions_stored", .memory,
            "Records of stored sessions, without queues."),
        MetricDescriptor(.memoryRetained, "retained", .memory, "The index of retained topics."),
        MetricDescriptor(
            .memoryPublishes, "publishes", .memory,
            "Messages, commands and questions under way."),
        MetricDescriptor(.memoryMail, "mail", .memory, "Frames from a loop to itself."),
        MetricDescriptor(
            .memoryBlocksUsed, "blocks_used", .memory,
            "Blocks that input, output and mail hold."),
        MetricDescriptor(.memoryBlocksKept, "blocks_kept", .memory, "Blocks kept for reuse."),
        MetricDescriptor(
            .memoryReceiveBuffers, "receive_buffers", .memory,
            "Where the kernel writes what it receives, touched or not."),
    ]
}
