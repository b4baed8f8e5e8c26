import KV
import Policy

extension ApusNode {
    /// The options of a node, and the code that extends it.
    ///
    /// The options are those of `apus serve`. Environment variables are not read.
    public struct Configuration: Sendable {
        /// The path of a YAML configuration file.
        public var file: String?
        /// Options that override the file, named and written as for `apus serve --set`.
        public var options: [String: String]
        /// Replaces the methods of `authentication.order`. A client for which it returns `notMine`
        /// is refused. Bans still apply.
        public var authenticator: (any Authenticator)?
        /// Restricts clients further: an action needs its consent and that of the access rules.
        public var authoriser: (any Authoriser)?
        public var eventSinks: [any EventSink] = []
        /// Applies in addition to the quotas in the tenants' settings.
        public var throttler: (any Throttler)?
        /// Replaces `cluster.balancer.splitLoad` and `cluster.balancer.splitBytes`.
        public var splitPolicy: (any SplitPolicy)?
        /// The destinations that sinks can name in `custom.name`.
        public var connectors: [String: any CustomConnector] = [:]
        /// Receives the log lines from `log.level` up, one at a time, on a thread that may block.
        /// If nil, they are written to standard error.
        public var log: (@Sendable (EventLevel, String) -> Void)?

        public init(file: String? = nil, options: [String: String] = [:]) {
            self.file = file
            self.options = options
        }
    }
}
