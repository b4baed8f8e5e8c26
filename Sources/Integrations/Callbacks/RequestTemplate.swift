import NodeSetup
import Policy

/// The parameters of a request to a service that was written for another broker.
struct RequestTemplate: Sendable {
    enum Purpose {
        case login
        case action

        var placeholders: [String] {
            ["clientid", "username", "peerhost", "tenant", "user"]
                + (self == .login
                    ? ["password", "listener", "cert_common_name"]
                    : ["topic", "action", "qos", "retain", "access", "acc"])
        }

        /// The parameters that the other broker sends by default, or shows in its manual.
        func parameters(_ format: CallbackConfiguration.Format) -> [String] {
            let further: [String] =
                switch format {
                case .apus: []
                case .emqx: ["peerhost"] + (self == .login ? [] : ["action", "qos", "retain"])
                case .emqx4: self == .login ? [] : ["access", "ipaddr=${peerhost}"]
                case .goAuthStatus, .goAuthJSON, .goAuthText: self == .login ? [] : ["acc"]
                }
            return ["clientid", "username", self == .login ? "password" : "topic"] + further
        }
    }

    private enum Value: Sendable {
        case constant([UInt8])
        case placeholder(String)
    }

    static let parametersMax = 64

    private var parameters: [(name: String, value: Value)] = []
    private let isJSON: Bool

    /// Returns nil for Apus's own format.
    init?(
        _ options: CallbackConfiguration, _ purpose: Purpose, group: String
    ) throws(PolicyFileError) {
        if options.format == .apus { return nil }
        isJSON = options.effectiveEncoding == .json
        let items =
            options.parameters.isEmpty ? purpose.parameters(options.format) : options.parameters
        for (index, item) in items.enumerated() {
            guard index < Self.parametersMax, let parameter = Self.parse(item, purpose),
                !parameters.contains(where: { $0.name == parameter.name })
            else {
                throw PolicyFileError(
                    path: group + ".parameters",
                    problem: "item \(index + 1) is invalid or repeated",
                    remedy: "write up to \(Self.parametersMax) items NAME=${PLACEHOLDER} or "
                        + "NAME=TEXT; the placeholders are "
                        + purpose.placeholders.joined(separator: ", "))
            }
            parameters.append(parameter)
        }
    }

    /// A name alone is short for `name=${name}`.
    private static func parse(_ item: String, _ purpose: Purpose) -> (name: String, value: Value)? {
        let name = String(item.prefix { $0 != "=" })
        let text = name == item ? "${\(name)}" : String(item.dropFirst(name.count + 1))
        // An empty value is what a shell leaves of a placeholder, and `%u` is one of EMQX 4.
        if name.isEmpty || text.isEmpty || text.hasPrefix("%") { return nil }
        guard text.contains("${") else { return (name, .constant(Array(text.utf8))) }
        return purpose.placeholders.first { text == "${\($0)}" }.map { (name, .placeholder($0)) }
    }

    /// Returns the body or the query. Returns nil if JSON cannot hold the password.
    func render(_ texts: [String: String], password: [UInt8] = []) -> [UInt8]? {
        var (json, pairs) = (JSONObjectWriter(), [[UInt8]]())
        for (name, value) in parameters {
            let bytes: [UInt8] =
                switch value {
                case .constant(let bytes): bytes
                case .placeholder("password"): password
                case .placeholder(let key): Array(texts[key, default: ""].utf8)
                }
            if !isJSON {
                pairs.append(Self.escaped(name.utf8) + [UInt8(ascii: "=")] + Self.escaped(bytes))
            } else if case .placeholder("acc") = value {
                json.add(name, json: bytes)
            } else {
                guard let text = String(validating: bytes, as: UTF8.self) else { return nil }
                json.add(name, text)
            }
        }
        return isJSON ? json.bytes : Array(pairs.joined(separator: [UInt8(ascii: "&")]))
    }

    private static func escaped(_ bytes: some Sequence<UInt8>) -> [UInt8] {
        let digits = Array("0123456789ABCDEF".utf8)
        var text: [UInt8] = []
        for byte in bytes {
            switch Unicode.Scalar(byte) {
            case "a"..."z", "A"..."Z", "0"..."9", "-", ".", "_", "~": text.append(byte)
            case _: text += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
            }
        }
        return text
    }
}
