import FoundationEssentials

/// The brokers of a comparison, read from a small JSON file (`Perf/Examples/compare.json`).
package struct ComparisonFile: Sendable, Equatable {
    package static let brokersMax = 16
    package static let bytesMax = 1 << 20

    /// The first broker is the baseline for the others.
    package var brokers: [BrokerSpec]

    package init(brokers: [BrokerSpec]) { self.brokers = brokers }

    /// Reads and checks a file.
    package static func read(path: String) throws(ComparisonError) -> ComparisonFile {
        let bytes: Data
        do {
            bytes = try Data(contentsOf: URL(fileURLWithPath: path))
        } catch {
            throw ComparisonError(subject: path, reason: "cannot be read")
        }
        return try parse(bytes, path: path)
    }

    /// Parses and validates the contents of a file. `path` is used in error messages.
    package static func parse(
        _ bytes: Data, path: String
    ) throws(ComparisonError) -> ComparisonFile {
        guard bytes.count <= bytesMax else {
            throw ComparisonError(subject: path, reason: "is longer than \(bytesMax) bytes")
        }
        let file: ComparisonFile
        do {
            file = try JSONDecoder().decode(ComparisonFile.self, from: bytes)
        } catch let error as DecodingError {
            throw ComparisonError(subject: path, reason: words(for: error))
        } catch {
            throw ComparisonError(subject: path, reason: "\(error)")
        }
        if let reason = file.fault { throw ComparisonError(subject: path, reason: reason) }
        return file
    }

    /// The first validation error, or nil if the file is valid.
    package var fault: String? {
        guard !brokers.isEmpty else { return "lists no brokers" }
        guard brokers.count <= Self.brokersMax else {
            return "lists more than \(Self.brokersMax) brokers"
        }
        let names = brokers.map(\.name)
        guard Set(names).count == names.count else { return "has a duplicate broker name" }
        return brokers.lazy.compactMap(\.fault).first
    }

    private static func words(for error: DecodingError) -> String {
        func path(_ context: DecodingError.Context) -> String {
            let keys = context.codingPath.map {
                $0.intValue.map { "[\($0)]" } ?? ".\($0.stringValue)"
            }
            let text = keys.joined().drop { $0 == "." }
            return text.isEmpty ? "the top level" : String(text)
        }
        switch error {
        case .keyNotFound(let key, let context):
            return "\(path(context)) has no \"\(key.stringValue)\""
        case .typeMismatch(_, let context), .valueNotFound(_, let context):
            return "\(path(context)) has the wrong type"
        case .dataCorrupted(let context):
            // Errors from `StrictKey` begin with a quoted key.
            return context.codingPath.isEmpty && !context.debugDescription.hasPrefix("\"")
                ? "is not JSON" : "\(path(context)): \(context.debugDescription)"
        @unknown default: return "is not JSON"
        }
    }
}

/// One broker of a comparison: how to start it, and how to detect that it is ready.
package struct BrokerSpec: Sendable, Equatable {
    package static let nodesMax = 32

    /// The broker's name in tables and reports.
    package var name: String
    /// The program and its arguments. `{port}` is replaced by the port to listen on at 127.0.0.1,
    /// `{data}` by the node's own empty directory, and `{name}` by the broker's name. `{port2}` and
    /// `{port3}` are further free ports, and `{host}` is the node's address. The program must be
    /// the broker itself and not a launcher, because CPU time and memory are read by its PID.
    package var start: [String]
    /// Files to write into the directory before the start, by name. The same placeholders are
    /// replaced in them.
    package var files: [String: String] = [:]
    /// Variables to set in addition to the inherited environment.
    package var environment: [String: String] = [:]
    /// A command that prints the version.
    package var version: [String] = []
    /// The startup timeout. The broker is ready once its port accepts connections.
    package var readySeconds = 15.0
    /// The shutdown timeout, after which the broker is killed.
    package var endSeconds = 10.0
    /// How long to wait after the broker is ready, for the rest of its startup work.
    package var settleSeconds = 0.0
    /// The number of processes. All use the same ports, and node `n` has the address 127.0.0.`n`.
    package var nodes = 1
    /// Whether the port speaks TLS. `certificate.pem` and `key.pem` are then created in `{data}`.
    package var usesTLS = false
    /// Values that reports show for the broker.
    package var loops: Int?
    package var poller: String?
    package var stores: String?
    /// Other plausible contents of `files`. See `Comparison.choosingSettings`.
    package var otherFiles: [String: String]?

    package init(name: String, start: [String]) {
        self.name = name
        self.start = start
    }

    /// The first validation error, or nil if the entry is valid.
    var fault: String? {
        guard !name.isEmpty, name.utf8.count <= 64 else { return "a name must be 1 to 64 bytes" }
        guard start.first?.isEmpty == false else { return "\(name): \"start\" has no program" }
        guard (0.1...600).contains(readySeconds), (0.1...600).contains(endSeconds) else {
            return "\(name): \"ready_seconds\" and \"end_seconds\" must be between 0.1 and 600"
        }
        guard (0...600).contains(settleSeconds) else {
            return "\(name): \"settle_seconds\" must be between 0 and 600"
        }
        guard (1...Self.nodesMax).contains(nodes) else {
            return "\(name): \"nodes\" must be between 1 and \(Self.nodesMax)"
        }
        guard nodes == 1 || (start + files.values).contains(where: { $0.contains("{host}") })
        else { return "\(name): with several nodes, start or files must contain {host}" }
        for file in files.keys.sorted()
        where file.isEmpty || file.contains("/") || file.contains("\0") || file.hasPrefix(".") {
            return "\(name): \"\(file)\" is not a plain file name"
        }
        for text in start + files.values.sorted() + environment.values.sorted() {
            if let word = Placeholder.unknown(in: text) {
                return "\(name): {\(word)} is not one of \(Placeholder.list)"
            }
        }
        let uses = (start + files.values).contains { $0.contains("{port}") }
        return uses ? nil : "\(name): start or files must contain {port}"
    }
}

/// The placeholders in braces that are replaced when a broker is started.
enum Placeholder {
    static let known = ["port", "data", "name", "host", "port2", "port3"]
    static var list: String { known.map { "{\($0)}" }.joined(separator: ", ") }

    static func replace(_ text: String, _ values: [String: String]) -> String {
        var result = text
        for word in known { result = result.replacing("{\(word)}", with: values[word] ?? "") }
        return result
    }

    /// Returns the first word in braces that looks like a placeholder but is not a known one.
    static func unknown(in text: String) -> String? {
        for part in text.split(separator: "{", omittingEmptySubsequences: false).dropFirst() {
            guard let end = part.firstIndex(of: "}") else { continue }
            let word = part[..<end]
            let isWord = !word.isEmpty && word.allSatisfy { $0.isLetter && $0.isLowercase }
            if isWord, !known.contains(String(word)) { return String(word) }
        }
        return nil
    }
}

/// The reason why a comparison cannot be run.
package struct ComparisonError: Error, Equatable, CustomStringConvertible {
    /// The file or broker that the error concerns.
    package var subject: String
    package var reason: String

    package init(subject: String, reason: String) {
        self.subject = subject
        self.reason = reason
    }

    package var description: String { "\(subject): \(reason)" }
}

extension ComparisonFile: Decodable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case comment, brokers
    }

    package init(from decoder: any Decoder) throws {
        try StrictKey.check(decoder, CodingKeys.allCases.map(\.rawValue))
        let container = try decoder.container(keyedBy: CodingKeys.self)
        brokers = try container.decode([BrokerSpec].self, forKey: .brokers)
    }
}

extension BrokerSpec: Decodable {
    private enum CodingKeys: String, CodingKey, CaseIterable {
        case comment, name, start, files, environment, version, loops, poller, stores, nodes, tls
        case settleSeconds = "settle_seconds"
        case readySeconds = "ready_seconds"
        case endSeconds = "end_seconds"
    }

    package init(from decoder: any Decoder) throws {
        try StrictKey.check(decoder, CodingKeys.allCases.map(\.rawValue))
        let container = try decoder.container(keyedBy: CodingKeys.self)
        name = try container.decode(String.self, forKey: .name)
        start = try container.decode([String].self, forKey: .start)
        files = try container.decodeIfPresent([String: String].self, forKey: .files) ?? files
        environment =
            try container.decodeIfPresent([String: String].self, forKey: .environment)
            ?? environment
        version = try container.decodeIfPresent([String].self, forKey: .version) ?? version
        readySeconds =
            try container.decodeIfPresent(Double.self, forKey: .readySeconds) ?? readySeconds
        endSeconds = try container.decodeIfPresent(Double.self, forKey: .endSeconds) ?? endSeconds
        settleSeconds = try container.decodeIfPresent(Double.self, forKey: .settleSeconds) ?? 0
        nodes = try container.decodeIfPresent(Int.self, forKey: .nodes) ?? 1
        usesTLS = try container.decodeIfPresent(Bool.self, forKey: .tls) ?? false
        loops = try container.decodeIfPresent(Int.self, forKey: .loops)
        poller = try container.decodeIfPresent(String.self, forKey: .poller)
        stores = try container.decodeIfPresent(String.self, forKey: .stores)
    }
}

/// Rejects unknown keys. The file is written by hand, so a misspelled key is reported instead of
/// ignored.
private struct StrictKey: CodingKey {
    var stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }

    static func check(_ decoder: any Decoder, _ known: [String]) throws {
        let keys = try decoder.container(keyedBy: StrictKey.self).allKeys.map(\.stringValue)
        guard let key = keys.sorted().first(where: { !known.contains($0) }) else { return }
        throw DecodingError.dataCorrupted(
            DecodingError.Context(
                codingPath: decoder.codingPath,
                debugDescription: "\"\(key)\" is not one of \(known.joined(separator: ", "))"))
    }
}
