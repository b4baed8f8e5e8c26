import APIModel
import CommandLines
import Policy
import Sinks

extension GroupsCommand: DefinitionGroup {
    static let collection = "groups"

    static func record(_ name: String, in tenant: TenantName, _ definition: [UInt8])
        throws(DefinitionError) -> any StoredRecord
    {
        try StoredGroup(name, in: tenant, json: definition)
    }

    /// `apus ctl groups export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Print a tenant's declarations as JSON.")

        @OptionGroup var tenant: TenantOption

        func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
            let declared = try api.allItems(GroupBody.self, tenant.add(to: APIPath("groups")))
                .filter {
                    $0.strategy != nil
                }
            let items = try declared.compactMap { $0.group }.sorted().map {
                name throws(CtlError) in
                try api.send(.get, tenant.add(to: APIPath("groups", name)))
            }
            return CtlReport(exporting: items, "groups", members: "name", "tenant", "definition")
        }
    }
}
