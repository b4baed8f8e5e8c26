import APIModel
import CommandLines
import JSONCoding

/// Commands for the process of the node at `--url`.
extension NodeCommand {
    /// `apus ctl node reload`.
    struct Reload: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Make the node at --url read its configuration and files again.")

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let response = try client.send(.post, "reload").view(ReloadBody.self)
            let parts = try response.list(\.reloaded).compactMap(\.json.text).joined(
                separator: "; ")
            return CtlReport(json: response, text: "Reloaded: \(parts.printable).")
        }
    }

    /// `apus ctl node log-level`.
    struct LogLevel: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Show or change the log level of the node at --url, until its next reload.")

        @Argument(help: "debug, info, notice, warning or error.", completion: .logLevels) var level:
            String?
        @Option(help: "The lowest level of events that are logged.", completion: .logLevels)
        var events: String?

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            let change = JSONValue.body(
                LogLevelChangeBody.self,
                [
                    \.level: level.json, \.events: events.json,
                ])
            let before = try client.send(.get, "log-level")
            guard level != nil || events != nil else {
                return CtlReport(json: before, text: before.details())
            }
            let levels = try client.send(.put, "log-level", body: change)
            return CtlReport(json: levels, text: levels.details(), isUnchanged: levels == before)
        }
    }
}
