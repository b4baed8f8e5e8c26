import Base
import JSONCoding
import MQTT
import NodeSetup
import Policy

/// One subscription of a file, with its session.
struct SubscriptionRow {
    /// What a column or member may hold.
    enum Field: CaseIterable {
        case client, user, tenant, filter, qos, noLocal, retainAsPublished, identifier, expiry

        /// The headings in lower case, with only their letters. The short ones are EMQX's.
        private var headings: [String] {
            switch self {
            case .client: ["clientid", "client"]
            case .user: ["user", "username"]
            case .tenant: ["tenant"]
            case .filter: ["filter", "topic", "topicfilter"]
            case .qos: ["qos"]
            case .noLocal: ["nolocal", "nl"]
            case .retainAsPublished: ["retainaspublished", "rap"]
            case .identifier: ["subscriptionidentifier"]
            case .expiry: ["sessionexpiryinterval"]
            }
        }

        init?(heading: String) {
            let letters = heading.lowercased().filter(\.isLetter)
            guard let field = Self.allCases.first(where: { $0.headings.contains(letters) }) else {
                return nil
            }
            self = field
        }
    }

    let line: TextLine
    private var values: [Field: String] = [:]
    private(set) var isShared = false

    var client: ExactName { ExactName(values[.client] ?? "") }
    var user: ExactName { ExactName(values[.user] ?? "") }

    /// `user` applies if the row names none. `%c` stands for the client ID.
    init(_ cells: [(name: String, text: String)], _ line: TextLine, user: String?)
        throws(PolicyFileError)
    {
        self.line = line
        for (name, text) in cells {
            if let field = Field(heading: name), values.updateValue(text, forKey: field) != nil {
                throw line.error("has two values for '\(field)'", "remove one column")
            }
        }
        guard let client = values[.client]?.nonEmpty, let filter = values[.filter] else {
            throw line.error("lacks a client ID or a filter", "give both")
        }
        try UserFile.checkUnrounded(client, line)
        if let user, values[.user]?.nonEmpty == nil { values[.user] = user == "%c" ? client : user }
        guard values[.user] != nil else {
            throw line.error(
                "does not say as which user the client logs in", "add 'user', or give --user")
        }
        guard values[.tenant] == nil else {
            throw line.error("names a tenant", "import one file for each tenant, with --tenant")
        }
        let parsed = Array(filter.utf8).withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        guard let parsed else {
            throw line.error(
                "\(filter.excerpt) is not a valid topic filter",
                "+ and # must fill a level, and # must be last")
        }
        isShared =
            parsed.share != .none
            || ["$queue/", "$exclusive/", "$stream/", "$replay/"].contains(where: filter.hasPrefix)
    }

    /// The row in the form of the import route.
    func json() throws(PolicyFileError) -> JSONValue {
        let subscription = try JSONValue.fields([
            "filter": values[.filter].map(JSONValue.text),
            "qos": number(.qos, 0...2) ?? .integer(1),
            "noLocal": flag(.noLocal), "retainAsPublished": flag(.retainAsPublished),
            "subscriptionIdentifier": number(.identifier, 1...268_435_455),
        ])
        return try .fields([
            "clientID": .text(client.text), "user": .text(user.text), "subscription": subscription,
            "sessionExpiryInterval": number(.expiry, 1...Int(UInt32.max)),
        ])
    }

    private func number(_ field: Field, _ range: ClosedRange<Int>) throws(PolicyFileError)
        -> JSONValue?
    {
        guard let text = values[field]?.trimmed.nonEmpty else { return nil }
        guard let number = Double(text).flatMap(Int.init(exactly:)), range.contains(number) else {
            throw line.error(
                "\(field) is \(text.excerpt)",
                "write a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return .integer(number)
    }

    private func flag(_ field: Field) throws(PolicyFileError) -> JSONValue? {
        guard let text = values[field]?.trimmed.nonEmpty else { return nil }
        guard let flag = ["0": false, "1": true][text] ?? Units.flag(text) else {
            throw line.error("\(field) is \(text.excerpt)", "write true or false")
        }
        return .flag(flag)
    }
}
