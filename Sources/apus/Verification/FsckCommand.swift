import CommandLines
import Ctl
import KV
import NodeAPI

/// `apus fsck`: checks the data directory of a stopped node.
struct FsckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fsck",
        abstract: "Check the data directory of a stopped node, without changing it.",
        discussion: "Exit codes: 0 sound; 1 damaged; 2 the directory cannot be checked.")

    @Option(help: ArgumentHelp("The data directory.", valueName: "dir"), completion: .directory)
    var data: String

    func run() throws {
        let check: DirectoryCheck
        do throws(StoreError) {
            check = try DirectoryCheck(data)
        } catch {
            Terminal.printError("error: \(error.description.printable)")
            throw ExitCode(2)
        }
        let rows = check.ranges.map {
            [RangeNotation.text(of: $0.id), "\($0.logIndex)", "\($0.rows)", "\($0.bytes)"]
        }
        var lines = [CtlReport.table([["RANGE", "INDEX", "ROWS", "BYTES"]] + rows), ""]
        lines += check.notes.map { "note: " + $0.printable }
        lines += check.faults.map { "damaged: " + $0.printable }
        lines.append(check.faults.isEmpty ? "No damage was found." : Self.remedy)
        try CtlReport(json: .null, text: lines.joined(separator: "\n")).write(asJSON: false)
        if !check.faults.isEmpty { throw ExitCode.failure }
    }

    private static let remedy =
        "The directory is damaged. A node rebuilds a damaged log or state store from the other "
        + "nodes when it starts. If they have no copy, keep this directory, and restore a backup "
        + "into a new one."
}
