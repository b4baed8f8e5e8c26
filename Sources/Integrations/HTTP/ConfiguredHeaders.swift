import Base
import NodeSetup
import Policy

/// The headers that the operator adds to requests. They may be secrets, so no error quotes them.
///
/// ```
///  X-Source: apus              for every server
///  [https://a.example.org]
///  X-Api-Key: 5f3a             only for that server
/// ```
struct ConfiguredHeaders: Sendable {
    static let countMax = 256
    static let lineBytesMax = 8_192
    /// The headers that frame, describe or sign a request.
    private static let reserved: Set = [
        "connection", "content-length", "content-type", "content-encoding", "transfer-encoding",
        "accept-encoding", "expect", "upgrade", "webhook-id", "webhook-timestamp",
        "webhook-signature",
    ]

    private var entries: [(server: HTTPOrigin?, name: String, value: String)] = []

    init(_ options: OutboundConfiguration, tokenFile: String, group: String) throws(PolicyFileError)
    {
        guard tokenFile.isEmpty || options.basicAuthFile.isEmpty else {
            throw PolicyFileError(
                path: group, problem: "has both tokenFile and basicAuthFile", remedy: "remove one")
        }
        if !tokenFile.isEmpty { entries.append((nil, "Authorization", try Self.bearer(tokenFile))) }
        if !options.basicAuthFile.isEmpty {
            entries.append((nil, "Authorization", try Self.basic(options.basicAuthFile)))
        }
        if !options.headersFile.isEmpty { try read(options.headersFile) }
    }

    /// A server's own headers come last, and so replace common ones of the same name.
    func all(for server: HTTPOrigin) -> HTTPExchange.Headers {
        entries.filter { $0.server == nil || $0.server == server }.map { ($0.name, $0.value) }
    }

    private static func bearer(_ path: String) throws(PolicyFileError) -> String {
        let token = try SecretFile.line(PolicyFiles.bytes(path), path: path)
        guard token.utf8.count <= lineBytesMax, token.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F })
        else {
            throw PolicyFileError(
                path: path,
                problem: "must hold one line of 1 to \(lineBytesMax) ASCII characters, no spaces",
                remedy: "create a token with: openssl rand -hex 32")
        }
        return "Bearer " + token
    }

    private static func basic(_ path: String) throws(PolicyFileError) -> String {
        let pair = Array(try SecretFile.line(PolicyFiles.bytes(path), path: path).utf8)
        guard pair.count <= lineBytesMax, pair.contains(UInt8(ascii: ":")) else {
            throw PolicyFileError(
                path: path, problem: "has no colon, or more than \(lineBytesMax) bytes",
                remedy: "write one line USER:PASSWORD")
        }
        return "Basic " + String(decoding: Base64.encode(pair), as: UTF8.self)
    }

    private mutating func read(_ path: String) throws(PolicyFileError) {
        let lines = try TextFile.entries(PolicyFiles.bytes(path), path: path)
        guard (1...Self.countMax).contains(lines.count) else {
            throw PolicyFileError(
                path: path, problem: "has \(lines.count) headers",
                remedy: "write 1 to \(Self.countMax) lines of the form Name: value")
        }
        var server: HTTPOrigin?
        for line in lines {
            if line.text.hasPrefix("[") {
                server = try Self.server(line)
            } else {
                try add(line, for: server)
            }
        }
    }

    private static func server(_ line: TextLine) throws(PolicyFileError) -> HTTPOrigin {
        let text = String(line.text.dropFirst().dropLast())
        guard line.text.hasSuffix("]"), text.withoutURLSecrets == text,
            let origin = OutboundHTTP.parse(text).flatMap(HTTPOrigin.init)
        else {
            throw line.error("does not name a server", "write [https://HOST:PORT], without a path")
        }
        return origin
    }

    private mutating func add(_ line: TextLine, for server: HTTPOrigin?) throws(PolicyFileError) {
        let parts = line.text.split(separator: ":", maxSplits: 1).map { String($0).trimmed }
        guard parts.count == 2, parts[0].utf8.allSatisfy(HTTPExchange.isTokenCharacter) else {
            throw line.error("is not a header with a value", "write Name: value")
        }
        guard line.text.utf8.count <= Self.lineBytesMax,
            parts[1].utf8.allSatisfy({ $0 == 0x09 || (0x20..<0x7F).contains($0) })
        else {
            throw line.error(
                "has an invalid value", "use up to \(Self.lineBytesMax) printable ASCII characters")
        }
        let name = parts[0].lowercased()
        guard !Self.reserved.contains(name) else {
            throw line.error("sets \(name), which Apus controls", "remove the line")
        }
        guard !entries.contains(where: { $0.server == server && $0.name.lowercased() == name })
        else {
            throw line.error("sets a header that an earlier line or an option sets", "remove one")
        }
        entries.append((server, parts[0], parts[1]))
    }
}
