import CommandLines
import EventLoops
import JSONCoding
import Migration

extension RetainedCommand {
    /// Where and how `import` and `copy` store their messages.
    struct Destination: ParsableArguments {
        @Flag(help: "Skip topics that already have a retained message.") var keepExisting = false
        @OptionGroup var tenant: TenantOption

        func store(
            _ messages: [JSONValue], warnings: [String] = [], isCopy: Bool = false,
            _ client: APIClient
        ) throws(CtlError) -> CtlReport {
            try BatchImport(
                kind: "retained", entries: messages, warnings: warnings, noun: "retained messages",
                batchMax: BatchImport.separateItemsMax, keepsExisting: keepExisting, isCopy: isCopy
            ).run(client, tenant: tenant.tenant)
        }
    }

    /// `apus ctl retained export`.
    struct Export: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Print a tenant's retained messages, one JSON object on each line.")

        @Argument(help: "A topic filter. # omits topics that begin with $.") var filter = "#"
        @OptionGroup var tenant: TenantOption

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let path = tenant.add(to: APIPath("export", "retained").with(["filter": filter]))
            return try PagedExport(things: "retained messages", path: path).run(client) { message in
                RetainedFile.origin.reduce(message) { $0.setting($1, to: nil) }.printable + [0x0A]
            }
        }
    }

    /// `apus ctl retained import`.
    struct Import: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Store the messages of an export. Subscribers are not notified.")

        @Argument(help: "The file, or - for standard input.", completion: .file()) var file: String
        @OptionGroup var destination: Destination

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let bytes = try read(file)
            let list = try CtlError.reading {
                try RetainedFile(bytes, path: file, now: Clocks.wall)
            }
            let warnings =
                list.expiredCount == 0
                ? [] : ["expired messages are left out: \(list.expiredCount)"]
            return try destination.store(list.messages, warnings: warnings, client)
        }
    }
}
