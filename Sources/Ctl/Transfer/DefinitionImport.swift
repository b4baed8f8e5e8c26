import ArgumentParser
import JSONCoding
import Policy
import Sinks

/// `apus ctl streams` or `apus ctl groups`: named definitions that belong to a tenant.
protocol DefinitionGroup: ParsableCommand {
    static var collection: String { get }
    static func check(_ name: String, _ definition: [UInt8]) throws(DefinitionError)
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
    @OptionGroup var options: CtlOptions

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        try RecordImport(read(file), path: file, tenant: tenant.tenant) { record in
            guard let name = record["name"]?.text, let definition = record["definition"] else {
                throw CtlError(.usage, "'name' or 'definition' is missing")
            }
            try Group.check(name, definition.encoded)
            return (APIPath(Group.collection, name), definition)
        }.run(Group.collection, client)
    }
}
