import Base
import MQTT

/// One entry of the setting `MountPoints`: `legacy/%u/ user=old-* listener=tls`.
package struct MountRule: Sendable {
    /// Bounds the work of one CONNECT.
    static let countMax = 20

    private let template: ClientTopicTemplate
    /// A client must match one pattern of each list that is not empty.
    private var users: [AccessRule.NamePattern] = []
    private(set) var listeners: [AccessRule.NamePattern] = []

    /// Returns nil if an entry is not valid. Entries are separated by commas.
    package static func list(_ text: String) -> [MountRule]? {
        let entries = text.split(separator: ",")
        let list = entries.compactMap(MountRule.init)
        return list.count == entries.count && list.count <= countMax ? list : nil
    }

    private init?(_ entry: Substring) {
        let words = entry.split(whereSeparator: \.isWhitespace).map(String.init)
        template = ClientTopicTemplate(words.first ?? "")
        guard let sample = template.sample, sample.last == UInt8(ascii: "/"),
            sample.first != UInt8(ascii: "$"),
            sample.withRawSpan({ TextScan.check($0, ByteRange(whole: $0), .topicName) }) == .valid
        else { return nil }
        for word in words.dropFirst() {
            guard let (name, value) = word.cut(at: "="), !value.isEmpty,
                !value.dropLast().contains("*"), !value.contains("\"")
            else { return nil }
            switch name {
            case "user": users.append(.init(value))
            case "listener": listeners.append(.init(value))
            default: return nil
            }
        }
    }

    package func applies(to client: ClientIdentity) -> Bool {
        let names = [ExactName(client.user)] + client.qualifiedNames
        let listener = ExactName(client.listener ?? "")
        return
            (users.isEmpty
            || users.contains {
                $0.hasSlash ? names.contains(where: $0.matches) : $0.matches(names[0])
            }) && (listeners.isEmpty || listeners.contains { $0.matches(listener) })
    }

    /// Nil if a name that the prefix needs is empty, or would change its structure.
    package func mountPoint(of client: ClientIdentity) -> MountPoint? {
        template.expand(clientID: Array(client.clientID.utf8), user: Array(client.user.utf8))
            .flatMap { $0.count < UInt16.max ? MountPoint($0) : nil }
    }

    /// The mount point that this entry may have given to a client that receives `topic`.
    package func mountPoint(containing topic: [UInt8]) -> MountPoint? {
        template.prefix(of: topic).map(MountPoint.init)
    }
}
