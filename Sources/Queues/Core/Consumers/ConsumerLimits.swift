import Base

/// The limits and thresholds of the view of consumers.
package enum ConsumerLimits {
    /// The time between the two readings that give a rate.
    package static let rateWindow = Duration.seconds(1)
    /// A consumer whose oldest message is younger may just be between two messages.
    static let stalledSeconds = 30
    /// How long a search starts further steps. Together with the queries that follow it, that stays
    /// below the timeout of an HTTP request.
    static let scanTime = Duration.seconds(4)
    /// The oldest messages that are read from storage at once.
    static let peeksMax = 16
    /// The groups, streams and unread queues that have gauges. They take less than half of
    /// `ServiceMetricRegistry.seriesMax`, which they share with sinks.
    static let measuredGroupsMax = 500
    static let measuredStreamsMax = 250
    static let measuredUnreadMax = 250
    /// A queue that nobody reads is reported from this part of its share. That leaves the operator
    /// nine times as long as it has grown.
    static let unreadPercentMin = 10
    /// They are sought among this many of a tenant's longest sessions, and as many groups.
    static let unreadCandidatesMax = 256
    /// Only a tenant's largest are reported, so that an abandoned fleet raises few alerts.
    static let unreadPerTenantMax = 10
    /// The pause between two updates of the gauges is ten times their duration, within these
    /// bounds, so that a cluster with many sessions spends little on them.
    static let pauseFactor = 10
    static let pauseMin = Duration.seconds(5)
    static let pauseMax = Duration.seconds(60)
}
