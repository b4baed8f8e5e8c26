/// `PROGRAM help COMMAND…`, which every program has without declaring it.
struct HelpCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "help", abstract: "Show the help of a command.")

    @Argument var subcommands: [String] = []
}
