import APIModel
import NodeServices
import NodeSetup
import Policy

/// The options of a node's listeners, logins and webhooks that are in force. A reload changes only
/// the options that can be reloaded, and only in the parts that have not failed.
///
/// ```
///   journal entry:  texts: section, listener, name, value, description
///                   numbers: 1 if it is the default, 1 if the listener has TLS
/// ```
struct RunningOptions: Sendable {
    enum Section: String {
        case listeners, authentication, webhooks

        /// How the events of a reload name the part that applies these options.
        var reloadSubject: String {
            switch self {
            case .listeners: ReloadSubject.certificates
            case .authentication: ReloadSubject.access
            case .webhooks: "webhooks"
            }
        }
    }

    private struct Group {
        let section: Section
        var options: [ShownOption]
        var listener = ""
        var usesTLS = false
    }

    private var groups: [Group]
    /// The bound address of each listener, with the port that the kernel chose.
    var addresses: [String: String] = [:]

    init(_ configuration: Configuration) {
        let access = ["authentication", "authorisation", "tenancy"]
        groups = [
            Group(
                section: .authentication, options: ShownOption.all(in: access, of: configuration)),
            Group(
                section: .webhooks, options: ShownOption.all(in: ["webhooks"], of: configuration)),
        ]
        groups += configuration.listeners.map {
            Group(
                section: .listeners, options: ShownOption.all(of: $0), listener: $0.name,
                usesTLS: $0.usesTLS)
        }
    }

    mutating func reload(_ configuration: Configuration, failed subjects: [String]) {
        for fresh in Self(configuration).groups
        where !subjects.contains(fresh.section.reloadSubject) {
            let index = groups.firstIndex {
                ($0.section, $0.listener, $0.usesTLS) == (
                    fresh.section, fresh.listener, fresh.usesTLS
                )
            }
            guard let index else { continue }
            groups[index].options = zip(groups[index].options, fresh.options).map {
                $0.change == .reload ? $1 : $0
            }
        }
    }

    var entries: [JournalEntry] {
        groups.flatMap { group in
            group.options.map { option in
                let bound = option.name == "address" ? addresses[group.listener] : nil
                let value = String(shortening: option.value.utf8, to: MonitorLimits.optionBytes)
                let texts = [
                    group.section.rawValue, group.listener, option.name, bound ?? value,
                    option.description,
                ]
                return JournalEntry(
                    time: 0, texts: texts,
                    numbers: [option.isDefault ? 1 : 0, group.usesTLS ? 1 : 0])
            }
        }
    }

    /// The names of a node's listeners for MQTT clients.
    static func clientListeners(in all: [JournalEntry]) -> [String] {
        all.filter {
            $0[text: 0] == Section.listeners.rawValue && $0[text: 2] == "kind"
                && ListenerConfiguration.Kind(rawValue: $0[text: 3])?.isForClients == true
        }.map { $0[text: 1] }
    }

    /// Whether a proxy verifies the client certificates of one of a node's listeners.
    static func hasProxiedCertificates(in all: [JournalEntry]) -> Bool {
        all.contains {
            $0[text: 0] == Section.listeners.rawValue && $0[text: 2] == "proxyCertificate"
                && $0[text: 3] != ListenerConfiguration.ClientCertificate.none.rawValue
        }
    }

    /// A node's options in a response.
    static func body(_ all: [JournalEntry], of origin: NodeOrigin) -> ConfigurationBody {
        func entries(_ section: Section) -> [JournalEntry] {
            all.filter { $0[text: 0] == section.rawValue }
        }
        let listeners = entries(.listeners).filter { $0[text: 2] == "kind" }.map { kind in
            let own = entries(.listeners).filter { $0[text: 1] == kind[text: 1] && $0 != kind }
            let address = own.first { $0[text: 2] == "address" }
            return ListenerBody(
                name: kind[text: 1], kind: kind[text: 3], address: address?[text: 3] ?? "",
                tls: kind[number: 1] == 1, options: own.filter { $0 != address }.map(option))
        }
        return ConfigurationBody(
            listeners: listeners, authentication: entries(.authentication).map(option),
            webhooks: entries(.webhooks).map(option), origin: Inline(origin))
    }

    private static func option(_ entry: JournalEntry) -> OptionBody {
        OptionBody(
            name: entry[text: 2], value: entry[text: 3], description: entry[text: 4],
            isDefault: entry[number: 0] == 1)
    }
}
