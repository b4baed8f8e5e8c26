import Foundation
import Testing

/// Replays scripts. A script has commands, each followed by a `----` line and the transcript that
/// the command must produce byte for byte.
///
/// The project's scripts are in `Scripts`. `APUS_RAFT_SCRIPTS` may name a directory with more.
/// `APUS_RAFT_DIFF=1` prints every difference line by line. `APUS_WRITE_SCRIPTS=1` overwrites the
/// transcripts in the project's scripts with the actual output. Review the diff before you commit
/// it.
struct ScriptTests {
    private static let environment = ProcessInfo.processInfo.environment

    @Test(
        "external scripts produce their expected transcripts",
        .enabled(if: environment["APUS_RAFT_SCRIPTS"] != nil, "APUS_RAFT_SCRIPTS is not set"))
    func externalScripts() throws {
        let path = try #require(Self.environment["APUS_RAFT_SCRIPTS"])
        let files = scripts(below: URL(fileURLWithPath: path))
        #expect(!files.isEmpty, "no scripts in \(path)")
        let equal = try files.count { try isEqual($0) }
        print("scripts replayed: \(files.count), equal: \(equal)")
        #expect(equal == files.count)
    }

    @Test("the project's own scripts produce their expected transcripts")
    func ownScripts() throws {
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        let files = scripts(below: folder.appendingPathComponent("Scripts"))
        if Self.environment["APUS_WRITE_SCRIPTS"] == "1" { for file in files { try write(file) } }
        #expect(!files.isEmpty)
        for file in files { #expect(try isEqual(file), "\(file.lastPathComponent)") }
    }

    private func scripts(below folder: URL) -> [URL] {
        let all = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
        let files = (all?.allObjects ?? []).compactMap { $0 as? URL }
        return files.filter { $0.pathExtension == "txt" }.sorted { $0.path < $1.path }
    }

    /// Chooses the interpreter from the script's commands, so that a directory may contain any kind
    /// of script.
    private func player(for commands: [ScriptCommand]) -> (ScriptCommand) -> String {
        let names = Set(commands.map(\.name))
        if names.isSubset(of: ["committed", "vote"]) { return QuorumScript.play }
        if names.isSubset(of: ["simple", "enter-joint", "leave-joint"]) {
            return ConfigurationScript().play
        }
        return ScriptGroup().play
    }

    private func play(_ file: URL) throws -> [(command: ScriptCommand, actual: String)] {
        let commands = ScriptFile.commands(try String(contentsOf: file, encoding: .utf8))
        #expect(!commands.isEmpty, "\(file.lastPathComponent) has no commands")
        let play = player(for: commands)
        return commands.map { command in
            let actual = play(command)
            return (command, actual.isEmpty || actual.hasSuffix("\n") ? actual : actual + "\n")
        }
    }

    private func isEqual(_ file: URL) throws -> Bool {
        let different = try play(file).filter { $0.actual != $0.command.expected }
        for (command, actual) in different {
            print("\(file.path):\(command.line): \(command.name) differs")
            if Self.environment["APUS_RAFT_DIFF"] == "1" { show(command, actual) }
        }
        return different.isEmpty
    }

    private func write(_ file: URL) throws {
        let text = try String(contentsOf: file, encoding: .utf8)
        let written = ScriptFile.text(text, with: try play(file))
        try written.write(to: file, atomically: true, encoding: .utf8)
    }

    private func show(_ command: ScriptCommand, _ actual: String) {
        let old = command.expected.split(separator: "\n", omittingEmptySubsequences: false)
        let new = actual.split(separator: "\n", omittingEmptySubsequences: false)
        print("--- line \(command.line): \(command.name)")
        for change in new.difference(from: old) {
            switch change {
            case .remove(let position, let line, _): print("- \(position + 1): \(line)")
            case .insert(let position, let line, _): print("+ \(position + 1): \(line)")
            }
        }
    }
}
