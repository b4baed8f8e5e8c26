import Policy

/// The options of the broker or of one listener. It remembers which have been read, so that all
/// others are reported.
final class MosquittoSection {
    private static let remedies = [
        "log_dest": "Apus logs to standard error",
        "memory_limit": "see limits.memory", "max_topic_alias": "see MaxTopicAlias",
        "allow_zero_length_clientid": "a client without an ID gets a random one after its login",
        "global_max_clients": "see TotalPersistentSessions",
        "websockets_headers_size": "see the listener's headerBytes",
    ]
    /// Without one of these options, Apus may refuse a client that mosquitto served.
    private static let admitting: Set = ["disable_client_cert_date_checks", "http_dir", "psk_file"]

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

    func reportOmissions(to output: inout MigratedFiles) {
        for option in options where !readNames.contains(option.name) {
            let omission = option.omission(Self.remedies[option.name] ?? "Apus has no such option")
            if Self.admitting.contains(option.name), option.words != ["false"] {
                output.shutOut.add(omission)
            } else {
                output.note(omission)
            }
        }
    }
}
