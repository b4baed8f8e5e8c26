import CommandLines
import JSONCoding
import Policy
import Sinks

/// `apus ctl streams` or `apus ctl groups`: named definitions that belong to a tenant.
protocol DefinitionGroup: ParsableCommand {
    static var collection: String { get }
    static func record(_ name: String, in tenant: TenantName, _ definition: [UInt8])
        throws(DefinitionError) -> any StoredRecord
}

extension DefinitionGroup {
    /// Checks an item of an export.
    static func read(_ item: JSONValue, in tenant: TenantName) throws -> (
        record: any StoredRecord, put: RecordImport.Put
    ) {
        guard let name = item["name"]?.text, let definition = item["definition"] else {
            throw CtlError(.usage, "'name' or 'definition' is missing")
        }
        let checked = try record(name, in: tenant, definition.encoded)
        return (checked, (APIPath(collection, name), definition))
    }
}

/// `apus ctl streams import` and `apus ctl groups import`.
struct DefinitionImport<Group: DefinitionGroup>: CtlSubcommand {
    static var configuration: CommandConfiguration {
        .init(
            commandName: "import",
            abstract: "Create or replace the \(Group.collection) of an export.")
    }

    @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
    @OptionGroup var tenant: TenantOption
    @OptionGroup var loss: LossOption

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        try RecordImport(read(file), path: file, tenant: tenant.tenant) {
            try Group.read($0, in: .standard).put
        }.run(Group.collection, client, loss)
    }
}
