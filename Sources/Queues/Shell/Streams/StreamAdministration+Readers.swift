import NodeAPI
import Policy

/// What an operator does for the readers of streams.
extension StreamAdministration {
    package func readers(in tenant: TenantName, of stream: String?) -> StreamReaderList {
        StreamReaderSurvey.readers(in: tenant, of: stream, channel)
    }

    /// Call this before a deletion. Otherwise a reader that reconnects while the tenant has no
    /// stream would be granted an ordinary subscription, which gets nothing.
    package func keepPrefixes(of tenant: TenantName) throws(QueueError) {
        let response = channel.ask(
            .changeConfiguration([.rememberStreams(of: tenant)]),
            within: ManagementLimits.operationTime)
        guard case .configurationChanged = response else { throw QueueError(response) }
    }
}
