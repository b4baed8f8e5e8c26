import ArgumentParser
import FoundationEssentials
import PerfReport

/// Generates one HTML page from the runs in the given files.
struct ReportCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "report", abstract: "Writes an HTML report for one or more runs.",
        discussion: """
            Reads files written by --json; each may contain several runs. The report is \
            self-contained: it needs no network access and no scripts.
            """)

    @Argument(help: "Run files written by --json.", completion: .file())
    var files: [String]

    @Option(
        name: [.short, .long], help: "Output file; - for standard output.", completion: .file())
    var output = "report.html"

    @Option(help: "Report title; defaults to the name and load that the runs share.")
    var title: String?

    func run() throws {
        let runs = try files.flatMap { try RunRecordReader.read(path: $0) }
        try PageFile.write(runs, title: title, to: output)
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
