import CommandLines
import FoundationEssentials
import PerfLoad
import PerfReport

/// Generates one HTML page from the runs in the given files.
struct ReportCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "report", abstract: "Writes an HTML report for one or more runs.",
        discussion: """
            Reads files written by --json; each may contain several runs. The report is \
            self-contained: it needs no network access and no scripts. The shards of a run \
            are merged into one run. The exit status is then 1 if its verdict is a failure, and 64 \
            if the shards cannot be read or merged.
            """)

    @Argument(help: "Run files written by --json.", completion: .file())
    var files: [String]

    @Option(
        name: [.short, .long], help: "Output file; - for standard output.", completion: .file())
    var output = "report.html"

    @Option(help: "Report title; defaults to the name and load that the runs share.")
    var title: String?

    @Option(
        help: "File to which each run that was merged from shards is appended.", completion: .file()
    )
    var json: String?

    func run() throws {
        let records: [(file: String, record: RunRecord)]
        do {
            records = try files.flatMap { file in
                try RunRecordReader.read(path: file).map { (file: file, record: $0) }
            }

        } catch {
            // With shards, status 1 would mean a failed verdict.
            guard files.contains(where: Self.holdsShard) else { throw error }
            throw Self.reportUnmergeable(error)
        }
        let merges: [ShardMerge]
        do {
            merges = try ShardSet.all(in: records).map(ShardMerge.init)
        } catch {
            throw Self.reportUnmergeable(error)
        }

        let whole = records.map(\.record).filter { $0.head.shard == nil }
        try PageFile.write(whole + merges.map(\.record), title: title, to: output)
        for merge in merges { try announce(merge) }
        let checks = merges.flatMap { $0.record.end?.checks ?? [] }
        if !checks.allSatisfy(\.passed) { throw ExitCode(1) }
    }

    private static func reportUnmergeable(_ error: any Error) -> ExitCode {
        TextOutput.standardError.write("Error: \(error)\n")
        return .validationFailure
    }

    /// Searches the text, because a truncated file cannot be decoded.
    private static func holdsShard(_ file: String) -> Bool {
        let bytes = try? Data(contentsOf: URL(fileURLWithPath: file))
        return bytes?.firstRange(of: Data(#""shard":"#.utf8)) != nil
    }

    private func announce(_ merge: ShardMerge) throws {
        guard let end = merge.record.end else { return }
        TerminalLines(output: output == "-" ? .standardError : .standardOutput).end(
            end, merge.outcome)
        guard let json else { return }
        guard try TextOutput(appendingTo: json)?.write(merge.record.text()) == true else {
            throw ValidationError("--json: \(json) cannot be written")
        }
    }
}

/// Writes a report page to a file.
enum PageFile {
    static func write(_ runs: [RunRecord], title: String?, to path: String) throws {
        let now = Date().ISO8601Format()
        let html = ReportPage(runs: runs, title: title ?? "", writtenAt: now).html()
        if path == "-" {
            TextOutput.standardOutput.write(html)
        } else {
            try Data(html.utf8).write(to: URL(fileURLWithPath: path))
        }
    }
}
