import APIModel
import CommandLines

extension ClusterCommand {
    /// `apus ctl cluster replicas`.
    struct Replicas: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the number of voters of each store, or change it for one store.",
            discussion: "The number must be odd, and at most the number of running nodes.")

        @Option(help: "inbox, retain, dist or system.", completion: .stores)
        var store: String?

        @Option(help: "The desired number of voters of each range of --store.")
        var voters: Int?

        @OptionGroup var waiting: WaitOptions

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            try StoreOption.check(store)
            var stores = try list(client)
            let isUnchanged = voters != nil && stores.first?.voters == voters
            if let voters {
                guard let store else { throw CtlError(.usage, "--voters requires --store") }
                try client.send(
                    .put, "cluster/replicas/" + store,
                    body: .body(VotersRequestBody.self, [\.voters: .integer(voters)]))
                guard waiting.wait || isUnchanged else {
                    return CtlReport(
                        json: ["store": .text(store), "voters": .integer(voters)],
                        text: "The ranges of \(store) are changing to \(voters) voters; follow "
                            + "them with 'apus ctl cluster replicas'.")
                }
            }
            if waiting.wait {
                try waiting.poll { () throws(CtlError) in
                    stores = try list(client)
                    return stores.compactMap(obstacle).first
                }
            }
            let rows = stores.map { $0.cells(\.store, \.voters, \.ranges, \.rangesComplete) }
            return CtlReport(
                json: ["stores": .list(stores.map(\.json))],
                text: CtlReport.table([["STORE", "VOTERS", "RANGES", "COMPLETE"]] + rows),
                isUnchanged: isUnchanged)
        }

        private func list(_ client: APIClient) throws(CtlError) -> [JSONView<
            ReplicaCountsBody.Store
        >] {
            try client.send(.get, "cluster/replicas").view(ReplicaCountsBody.self).list(\.stores)
                .filter {
                    store == nil || $0.store == store
                }
        }

        private func obstacle(_ counts: JSONView<ReplicaCountsBody.Store>) -> String? {
            let name = counts.cell(\.store)
            if let voters, counts.voters != voters {
                return "the node reports \(counts.cell(\.voters)) desired voters for \(name)"
            }
            if counts.rangesComplete == counts.ranges { return nil }
            return "\(counts.cell(\.rangesComplete)) of \(counts.cell(\.ranges)) ranges of \(name) "
                + "have \(counts.cell(\.voters)) voters"
        }
    }
}
