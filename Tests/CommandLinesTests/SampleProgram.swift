import CommandLines

/// A program with every kind of declaration. Each command prints the values that it was given.
struct SampleProgram: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tool", abstract: "A sample.", version: "1.2",
        subcommands: [Clients.self, Send.self, Compare.self, Login.self, Fail.self])

    /// `line` is split at spaces. `''` is an empty word.
    static func run(_ line: String, terminal: UserTerminal = UserTerminal()) -> Outcome {
        ForgivingParser(self, redirects: ["tool who": "tool clients list"], terminal: terminal)
            .run(line.split(separator: " ").map { $0 == "''" ? "" : String($0) })
    }

    private static func report(_ values: Any?...) -> CleanExit {
        .message(values.map { $0.map { "\($0)" } ?? "nil" }.joined(separator: " "))
    }

    struct Page: ParsableArguments {
        @Option(help: "The most rows.") var limit = 10

        func validate() throws {
            if limit < 1 { throw ValidationError("--limit must be positive") }
        }
    }

    struct Clients: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Manage clients.", subcommands: [List.self, BanAll.self],
            aliases: ["sessions"])
    }

    struct List: ParsableCommand {
        enum Presence: EnumerableFlag { case online, offline }

        static let configuration = CommandConfiguration(
            abstract: "List clients.", discussion: "Each row is a client.")

        @Argument(help: "The client's prefix.") var clientID: String?
        @Option var tenant: String?
        @Flag(help: "Only these.") var presence: Presence?
        @OptionGroup(title: "Paging") var page: Page

        func validate() throws {
            if page.limit < 1 || page.limit > 99 { throw ValidationError("at most 99 rows") }
        }

        func run() throws {
            var copy = page
            copy.limit = 0
            throw report(clientID, tenant, presence, page.limit + copy.limit)
        }
    }

    struct BanAll: ParsableCommand {
        enum Kind: String, CaseIterable, ExpressibleByArgument { case client, user }

        static let configuration = CommandConfiguration(abstract: "Ban clients.")

        @Argument var kind: Kind
        @Argument var names = ["all"]
        @Option(name: .customLong("for")) var duration = Seconds(60)
        @Flag(inversion: .prefixedNo) var kick = true

        func run() throws { throw report(kind, names, duration.count, kick) }
    }

    struct Send: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Send a message.")

        @Argument(completion: .file()) var message: String
        @Option(name: .shortAndLong) var user: String?
        @Option(name: [.short, .long], completion: .list(["0", "1"])) var qos: UInt8 = 0
        @Option var property: [String] = []
        @Flag(name: [.short, .long]) var retain = false
        @Flag(name: [.customShort("S"), .customLong("ssl")]) var usesTLS = false

        func run() throws { throw report(message, user, qos, property, retain, usesTLS) }
    }

    struct Compare: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Compare.", shouldDisplay: false)

        @Argument var file: String?
        @Option var version = 4
        @Argument(parsing: .postTerminator) var scenario: [String]

        func run() throws { throw report(file, version, scenario) }
    }

    struct Login: PasswordCommand {
        static let configuration = CommandConfiguration(abstract: "Log in.")

        @Argument var user: String

        func run() {}
    }

    struct Fail: ParsableCommand {
        struct DiskFull: Error {}

        static let configuration = CommandConfiguration(abstract: "Fail.")

        @Option var status: Int

        func run() throws {
            if status == 1 { throw DiskFull() }
            throw status == 64 ? ValidationError("too late") : ExitCode(Int32(status))
        }
    }
}
