import Admin

/// The routes of the HTTP API.
///
/// To add a feature, add its list of routes here, describe them in a file of `Resources/OpenAPI`,
/// and run `make docs`.
package enum RouteTable {
    package static let routes: [Route] = features.flatMap { $0 }

    private static let features: [[Route]] = [
        HealthEndpoint.routes,
        MetricsEndpoint.routes,
        NodeEndpoint.routes,
        PublishEndpoint.routes,
        RetainedEndpoint.routes,
        SessionEndpoint.routes,
        QueueEndpoint.routes,
        BulkEndpoint.routes,
        QueuedPurgeEndpoint.routes,
        BatchEndpoint.routes,
        SubscriptionEndpoint.routes,
        RetainedTransfer.routes,
        SubscriptionTransfer.routes,
        RecordExport.routes,
        SinkEndpoint.routes,
        StreamEndpoint.routes,
        GroupEndpoint.routes,
        ConsumerEndpoint.routes,
        DelayedEndpoint.routes,
        RequestEndpoint.routes,
        SparkplugEndpoint.routes,
        WhyEndpoint.routes,
        TraceEndpoint.routes,
        HistoryEndpoint.routes,
        MonitorEndpoint.routes,
        SettingEndpoint.routes,
        RuleCheckEndpoint.routes,
        TenantEndpoint.routes,
        UsageEndpoint.routes,
        RankingEndpoint.routes,
        TopicEndpoint.routes,
        UserEndpoint.routes,
        RuleEndpoint.routes,
        BanEndpoint.routes,
        KeyEndpoint.routes,
        BackupEndpoint.routes,
        RestorePauseEndpoint.routes,
        ClusterEndpoint.routes,
        LoginRequirementEndpoint.routes,
        RangeEndpoint.routes,
        PresplitEndpoint.routes,
        VerificationEndpoint.routes,
        BalancerEndpoint.routes,
        RebalanceEndpoint.routes,
        ReplicaEndpoint.routes,
        VersionEndpoint.routes,
        RecoveryEndpoint.routes,
    ]

    /// The routes that a listener serves.
    package static func routes(for options: AdminOptions) -> [Route] {
        routes + ConsoleEndpoint.routes
            + (options.servesBifroMQ ? BifroMQAPI.routes : BifroMQAPI.disabledRoutes)
    }
}
