import Base
import CommandLines
import Ctl
import Policy

/// A subcommand of `apus migrate` that prints one file of another broker in the format of Apus.
protocol FileConversion: ParsableCommand {
    var file: String { get }
    func convert(_ bytes: [UInt8]) throws -> (text: String, warnings: [String])
}

extension FileConversion {
    /// The file is read into memory, and no configuration comes near this size.
    private static var bytesMax: Int { 16 << 20 }

    func run() throws {
        do {
            let (text, warnings) = try convert(FileBytes.read(file, limit: Self.bytesMax))
            try Terminal.write(Array(text.utf8))
            for warning in warnings { Terminal.printError("warning: " + warning) }
        } catch {
            Terminal.printError("error: \(error)")
            throw ExitCode.failure
        }
    }
}
