import CommandLines
import FoundationEssentials
import Migration

/// `apus migrate bifromq`.
struct MigrateBifroMQCommand: FileConversion {
    static let configuration = CommandConfiguration(
        commandName: "bifromq", abstract: "Print BifroMQ's standalone.yml as an apus.yaml.")

    @Argument(help: "The standalone.yml.", completion: .file()) var file: String

    func convert(_ bytes: [UInt8]) throws -> (text: String, warnings: [String]) {
        let directory = URL(fileURLWithPath: file).absoluteURL.deletingLastPathComponent().path
        let result = try BifroMQConfiguration(bytes, path: file, directory: directory)
        return (result.text, result.warnings)
    }
}
