/// Identifies one generator's part of a run.
package struct ShardHead: Sendable, Equatable, Codable {
    /// From 1 to `count`.
    package var number: Int
    package var count: Int
    /// The ID that all shards of the run were given.
    package var run: String
    /// Since 1970.
    package var startMilliseconds: UInt64
    /// By part of the scenario, such as `stages`.
    package var digests: [String: String]

    package init(
        number: Int, count: Int, run: String, startMilliseconds: UInt64, digests: [String: String]
    ) {
        self.number = number
        self.count = count
        self.run = run
        self.startMilliseconds = startMilliseconds
        self.digests = digests
    }

    private enum CodingKeys: String, CodingKey {
        case number, count, run, digests
        case startMilliseconds = "start_ms"
    }
}

/// What a shard has sent and received. Only the merge reads its contents, which are no interface.
package struct RunLedger: Sendable, Equatable, Codable {
    package var version: Int
    package var checksum: String
    package var contents: String

    package init(version: Int, checksum: String, contents: String) {
        self.version = version
        self.checksum = checksum
        self.contents = contents
    }
}
