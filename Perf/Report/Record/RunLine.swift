import FoundationEssentials

/// One line of a run file. The JSON field `line` gives its kind.
package enum RunLine: Sendable, Equatable {
    case head(RunHead)
    case sample(RunSample)
    case fault(RunFault)
    case ledger(RunLedger)
    case end(RunEnd)

    /// The line with its line feed. Keys are sorted, so that equal runs give equal text.
    package func text() throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        encoder.nonConformingFloatEncodingStrategy = .convertToString(
            positiveInfinity: NonFinite.positive, negativeInfinity: NonFinite.negative,
            nan: NonFinite.nan)
        return String(decoding: try encoder.encode(LineBody(line: self)), as: UTF8.self) + "\n"
    }
}

/// String encodings for numbers that JSON cannot represent, so that one division by zero does not
/// lose the whole run.
private enum NonFinite {
    static let positive = "infinity"
    static let negative = "-infinity"
    static let nan = "nan"
}

/// An error in a run file, with its location.
package struct RunRecordError: Error, Equatable, CustomStringConvertible {
    package enum Problem: Sendable, Equatable {
        case notJSON(String)
        case newerFormat(Int)
        /// A sample, fault or end line precedes the first `run` line.
        case noHead
        case tooLong
        case unreadable
    }

    package var file: String
    /// From 1.
    package var line: Int
    package var problem: Problem

    package var description: String {
        let what =
            switch problem {
            case .notJSON(let reason): "invalid run record: \(reason)"
            case .newerFormat(let format):
                "has format \(format), written by a newer apus-perf; this one reads up to "
                    + "\(RunHead.formatMax)"
            case .noHead: "a line of kind \"run\" must come before this line"
            case .unreadable: "cannot be read"
            case .tooLong:
                "exceeds the limit of \(RunRecordReader.bytesMax >> 20) MiB or "
                    + "\(RunRecordReader.runsMax) runs"
            }
        return problem == .unreadable ? "\(file) \(what)" : "\(file):\(line): \(what)"
    }
}

/// Reads run files. Unknown fields and unknown kinds of lines are ignored.
package enum RunRecordReader {
    /// A day of per-second samples takes about 30 MiB.
    package static let bytesMax = 256 << 20
    package static let runsMax = 1_000

    /// Parses the runs in a text. `file` is used in error messages.
    package static func read(
        _ text: String, file: String
    ) throws(RunRecordError) -> [RunRecord] {
        var runs: [RunRecord] = []
        var number = 0
        guard text.utf8.count <= bytesMax else {
            throw RunRecordError(file: file, line: 1, problem: .tooLong)
        }
        for bytes in text.utf8.split(separator: 0x0A, omittingEmptySubsequences: false) {
            number += 1
            guard bytes.contains(where: { $0 != 0x20 && $0 != 0x0D && $0 != 0x09 }) else {
                continue
            }
            let line: RunLine?
            do {
                line = try parse(Data(bytes))
            } catch {
                throw RunRecordError(file: file, line: number, problem: error)
            }
            guard append(line, to: &runs) else {
                throw RunRecordError(file: file, line: number, problem: .noHead)
            }
            guard runs.count <= runsMax else {
                throw RunRecordError(file: file, line: number, problem: .tooLong)
            }
        }
        return runs
    }

    /// The runs in a file.
    package static func read(path: String) throws(RunRecordError) -> [RunRecord] {
        let url = URL(fileURLWithPath: path)
        guard let bytes = try? Data(contentsOf: url, options: .mappedIfSafe) else {
            throw RunRecordError(file: path, line: 1, problem: .unreadable)
        }
        return try read(String(decoding: bytes, as: UTF8.self), file: path)
    }

    /// Returns false if the line does not belong to any run.
    private static func append(_ line: RunLine?, to runs: inout [RunRecord]) -> Bool {
        switch line {
        case .head(let head):
            runs.append(RunRecord(head: head))
        case .sample(let sample):
            guard !runs.isEmpty else { return false }
            runs[runs.count - 1].samples.append(sample)
        case .fault(let fault):
            guard !runs.isEmpty else { return false }
            runs[runs.count - 1].faults.append(fault)
        case .ledger(let ledger):
            guard !runs.isEmpty else { return false }
            runs[runs.count - 1].ledger = ledger
        case .end(let end):
            guard !runs.isEmpty else { return false }
            runs[runs.count - 1].end = end
        case nil:
            break
        }
        return true
    }

    /// Nil for a kind of line that this program does not know.
    private static func parse(_ bytes: Data) throws(RunRecordError.Problem) -> RunLine? {
        let decoder = JSONDecoder()
        decoder.nonConformingFloatDecodingStrategy = .convertFromString(
            positiveInfinity: NonFinite.positive, negativeInfinity: NonFinite.negative,
            nan: NonFinite.nan)
        do {
            let mark = try decoder.decode(LineMark.self, from: bytes)
            // Check the version first, because a newer format may have a completely different
            // structure.
            if let format = mark.format, format > RunHead.formatMax {
                throw RunRecordError.Problem.newerFormat(format)
            }
            guard LineBody.Kind(rawValue: mark.line) != nil else { return nil }
            return try decoder.decode(LineBody.self, from: bytes).line
        } catch let problem as RunRecordError.Problem {
            throw problem
        } catch let error as DecodingError {
            throw .notJSON(Self.words(for: error))
        } catch {
            throw .notJSON("\(error)")
        }
    }

    private static func words(for error: DecodingError) -> String {
        func path(_ context: DecodingError.Context, _ key: CodingKey? = nil) -> String {
            let keys = context.codingPath + (key.map { [$0] } ?? [])
            return keys.isEmpty ? "the top level" : keys.map(\.stringValue).joined(separator: ".")
        }
        switch error {
        case .keyNotFound(let key, let context): return "\(path(context, key)) is missing"
        case .typeMismatch(_, let context), .valueNotFound(_, let context):
            return "\(path(context)) has the wrong type"
        case .dataCorrupted(let context):
            return context.codingPath.isEmpty ? "not JSON" : "\(path(context)) is invalid"
        @unknown default: return "not JSON"
        }
    }
}

extension RunRecordError.Problem: Error {}

/// The fields that identify the kind and format version of a line.
private struct LineMark: Decodable {
    var line: String
    var format: Int?
}

/// Encodes a line's kind and its fields in one flat JSON object.
private struct LineBody: Codable {
    enum Kind: String, Codable {
        case run, second, fault, ledger, end
    }

    var line: RunLine

    init(line: RunLine) { self.line = line }

    private enum CodingKeys: String, CodingKey {
        case line
    }

    init(from decoder: any Decoder) throws {
        let kind = try decoder.container(keyedBy: CodingKeys.self).decode(Kind.self, forKey: .line)
        switch kind {
        case .run: line = .head(try RunHead(from: decoder))
        case .second: line = .sample(try RunSample(from: decoder))
        case .fault: line = .fault(try RunFault(from: decoder))
        case .ledger: line = .ledger(try RunLedger(from: decoder))
        case .end: line = .end(try RunEnd(from: decoder))
        }
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        switch line {
        case .head(let head):
            try container.encode(Kind.run, forKey: .line)
            try head.encode(to: encoder)
        case .sample(let sample):
            try container.encode(Kind.second, forKey: .line)
            try sample.encode(to: encoder)
        case .fault(let fault):
            try container.encode(Kind.fault, forKey: .line)
            try fault.encode(to: encoder)
        case .ledger(let ledger):
            try container.encode(Kind.ledger, forKey: .line)
            try ledger.encode(to: encoder)
        case .end(let end):
            try container.encode(Kind.end, forKey: .line)
            try end.encode(to: encoder)
        }
    }
}
