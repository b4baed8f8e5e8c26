import APIModel
import CommandLines
import Policy
import Sinks

extension StreamsCommand: DefinitionGroup {
    static let collection = "streams"

    static func record(_ name: String, in tenant: TenantName, _ definition: [UInt8])
        throws(DefinitionError) -> any StoredRecord
    {
        try StoredStream(name, in: tenant, number: 0, json: definition)
    }

    /// `apus ctl streams export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(abstract: "Print the definitions as JSON.")

        @Option(help: "Only those of this tenant.") var tenant: String?

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let items = try api.send(.get, APIPath("streams").with(["tenant": tenant])).items(
                of: StreamBody.self)
            return CtlReport(
                exporting: items.map(\.json), "streams", members: "name", "tenant", "definition")
        }
    }
}
