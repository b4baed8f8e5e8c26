import Base
import Dist
import KV
import NodeAPI
import Policy
import Testing

/// Decodes recorded bytes, compares the fields with the recorded ones, and encodes them again. A
/// change to both an encoder and its decoder therefore fails, although it passes a round trip.
@Suite("Recorded messages between nodes")
struct RecordedMessageTests {
    private struct Record {
        let heading: String
        var byteLines: [String] = []

        var codec: String { String(heading.split(separator: " ")[1]) }
        var bytes: [UInt8]? { byteLines.joined().filter(\.isHexDigit).hexDecoded }

        func decoded() throws -> Codec.Decoded {
            let codec = try #require(Codec.all[codec], "\(heading): add it to Codec.all")
            let decoded = try? codec.decode(bytes ?? [])
            return try #require(decoded, "\(heading) cannot be decoded")
        }
    }

    private static let files = [
        "inbox", "routes", "system", "cluster", "admin-requests", "admin-responses",
    ]

    private func records(in file: RecordFile) -> [Record] {
        var records: [Record] = []
        for line in file.lines {
            if line.hasPrefix("==") { records.append(Record(heading: line)) }
            if line.hasPrefix("<") { records[records.count - 1].byteLines.append(line) }
        }
        return records
    }

    private func allRecords() throws -> [Record] {
        try Self.files.flatMap { records(in: try RecordFile($0)) }
    }

    private func printerAfterAllRecords() throws -> FieldPrinter {
        var printer = FieldPrinter()
        for record in try allRecords() { _ = printer.text(try record.decoded().value) }
        return printer
    }

    @Test(
        "recorded bytes decode to the recorded fields, and encode to themselves", arguments: files)
    func messages(name: String) throws {
        let file = try RecordFile(name)
        var printer = FieldPrinter()
        var lines: [String] = []
        for record in records(in: file) {
            let decoded = try record.decoded()
            if let written = decoded.encoded.map(String.init(hexEncoding:)) {
                #expect(written == String(hexEncoding: record.bytes ?? []), "\(record.heading)")
            }
            lines += [record.heading] + record.byteLines
            lines += RecordFile.wrap(printer.text(decoded.value), mark: ">")
        }
        try file.expect(lines)
    }

    @Test("every codec, and every case of every enum in a message, has a record")
    func completeness() throws {
        #expect(Set(try allRecords().map(\.codec)) == Set(Codec.all.keys))
        #expect(Set(Codec.storedRecords.keys) == Set(StoredKind.allCases))
        for (type, cases) in try printerAfterAllRecords().cases {
            #expect(
                cases.printed.count == cases.declaredCount,
                "add a record for the new case of \(type); recorded: \(cases.printed.sorted())")
        }
    }

    @Test("cases are counted with and without payloads")
    func caseCount() {
        enum Sample {
            case first, second
            case number(Int)
            indirect case nested(Sample)
        }
        #expect(FieldPrinter.caseCount(of: Sample.self) == 4)
    }

    @Test("frame kinds, codes, metrics and settings keep their numbers")
    func numbers() throws {
        var printer = try printerAfterAllRecords()
        // No decoded message has a field of these types.
        let others: [Any] = [
            MessageKind.allCases, MetricID.allCases, LatencyID.allCases, EventKind.allCases,
            NodeRegistryResponse.allCases, MatchAreas.both, ClusterView.Service.serving,
            Unfitness.Reason.allCases,
        ]
        _ = printer.text(others)
        var tables = printer.numbers
        tables["Policy.SettingTable"] = SettingTable.rows.sorted { $0.number < $1.number }
            .map { "\($0.number) \($0.name)" }
        let lines = tables.sorted { $0.key < $1.key }.flatMap { ["== \($0.key)"] + $0.value }
        try RecordFile("numbers").expect(lines)
    }
}
