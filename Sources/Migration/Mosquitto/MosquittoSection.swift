import Policy

/// The options of the broker or of one listener. It remembers which have been read, so that all
/// others are reported.
final class MosquittoSection {
    private static let remedies = [
        "log_dest": "Apus logs to standard error", "log_type": "see log.level",
        "memory_limit": "see limits.memory", "max_topic_alias": "see MaxTopicAlias",
        "allow_zero_length_clientid": "a client without an ID gets a random one after its login",
        "global_max_clients": "see TotalPersistentSessions",
        "websockets_headers_size": "see the listener's headerBytes",
    ]

    private(set) var options: [MosquittoOption] = []
    private var readNames: Set<String> = []

    func add(_ option: MosquittoOption) { options.append(option) }

    /// The last option with this name.
    subscript(name: String) -> MosquittoOption? { all(name).last }

    func all(_ name: String) -> [MosquittoOption] {
        readNames.insert(name)
        return options.filter { $0.name == name }
    }

    /// Unlike the other look-ups, this leaves the option to be reported.
    func lacks(_ name: String) -> Bool { !options.contains { $0.name == name } }

    var omissions: [PolicyFileError] {
        options.filter { !readNames.contains($0.name) }.map {
            $0.omission(Self.remedies[$0.name] ?? "Apus has no such option")
        }
    }
}
