import APIModel
import CommandLines
import JSONCoding
import NodeAPI

/// `apus ctl range`: splits ranges and moves their leaders, through the API of any node.
struct RangeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "range", abstract: "Split ranges, or move a range's leader.",
        subcommands: [Split.self, Presplit.self, Transfer.self])

    /// `apus ctl range split`.
    struct Split: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Split one range in two. Ranges cannot be merged again.")

        @OptionGroup var target: RangeArgument

        @Option(
            help: ArgumentHelp(
                "The first key of the new range. (default: the middle of the range's data)",
                valueName: "hex"))
        var key: String?

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            if let key, RangeNotation.key(key) == nil {
                throw CtlError(.usage, "--key: '\(key)' is not a hexadecimal key such as 8000")
            }
            let response = try client.send(
                .post, try target.path() + "/split",
                body: .body(SplitRequestBody.self, [\.key: key.map { .text($0) } ?? .null])
            ).view(SplitBody.self)
            return CtlReport(
                json: response,
                text: "Range \(response.cell(\.range)) was split at key \(response.cell(\.key)). "
                    + "The new range is \(response.cell(\.newRange)).")
        }
    }

    /// `apus ctl range presplit`.
    struct Presplit: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Split a store evenly until it has a given number of ranges.",
            discussion: """
                Without --wait, the command splits for a few seconds and reports how far it got. \
                It is safe to repeat. Ranges cannot be merged again.
                """)

        @Option(help: "inbox, retain or dist.", completion: .stores)
        var store: String

        @Option(help: "The desired number of ranges in the store.")
        var count: Int

        @OptionGroup var waiting: WaitOptions

        /// The default of `LoadSplitPolicy.retainRangesMax`.
        private static let retainRangesAdvised = 16

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let body = JSONValue.body(
                PresplitRequestBody.self, [\.store: .text(store), \.count: .integer(count)])
            // This also reports a wrong address, which `poll` would keep retrying.
            let before = try client.current(APIPath("cluster", "ranges").with(["store": store]))?
                .view(RangeListBody.self)
            var response = JSONView<PresplitBody>(json: .null)
            func obstacle() throws(CtlError) -> String? {
                response = try client.send(.post, "cluster/presplit", body: body).view(
                    PresplitBody.self)
                if response.isComplete == true { return nil }
                return "the store \(store) has \(response.cell(\.ranges)) of \(count) ranges"
            }
            if waiting.wait {
                try waiting.poll(obstacle)
            } else if let progress = try obstacle() {
                throw CtlError(.outcomeUnknown, progress + "; repeat the command, or use --wait")
            }
            return CtlReport(
                json: response, text: "The store \(store) has \(response.cell(\.ranges)) ranges.",
                notes: store == "retain" && count > Self.retainRangesAdvised
                    ? [
                        "A wildcard SUBSCRIBE queries every retain range, "
                            + "so more than \(Self.retainRangesAdvised) slow it."
                    ]
                    : [],
                isUnchanged: (before?.ranges?.count ?? 0) >= count)
        }
    }

    /// `apus ctl range transfer`.
    struct Transfer: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Make another voter the leader of a range.")

        @OptionGroup var target: RangeArgument
        @OptionGroup var leader: NodeArgument

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = try target.path() + "/transfer"
            let node = try leader.find(client)
            let ranges =
                try client.current(APIPath("cluster", "ranges"))?.view(RangeListBody.self).ranges
                ?? []
            let response = try client.send(
                .post, path, body: .body(TransferRequestBody.self, [\.node: node.id])
            ).view(TransferBody.self)
            let before = ranges.first { $0.id == response.range }
            return CtlReport(
                json: response,
                text: "Node \(node.label) leads range \(response.cell(\.range)).",
                isUnchanged: before != nil && before?.leader == response.leader)
        }
    }
}

/// The argument that selects the target range of a subcommand.
struct RangeArgument: ParsableArguments {
    @Argument(help: "Range ID from 'cluster ranges', such as inbox-3.")
    var range: String

    func path() throws(CtlError) -> String {
        guard let id = RangeNotation.range(range) else {
            throw CtlError(.usage, "'\(range)' is not a range ID such as inbox-3")
        }
        return "cluster/ranges/" + RangeNotation.text(of: id)
    }
}
