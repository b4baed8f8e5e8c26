import Base
import Foundation
import Simulation

/// Runs a scenario in a process of its own, so that a broken invariant or an endless loop is a
/// failure like any other, which can be shrunk.
struct IsolatedRun {
    static let marksPrefix = "reached: "
    static let owedPrefix = "owed: "
    /// Counts processor time, so that a busy machine fails no scenario.
    private static let cpuSecondsMax = 280

    let text: String
    let marks: [SimulationMark]
    let owed: OwedShares
    let faultCount: Int
    /// The first failure without its numbers and lists. Nil if the scenario has passed.
    let failureKind: String?

    init(_ scenario: SimulatedScenario) {
        let (output, status) = Self.execute(scenario.description)
        var lines = output.split(separator: "\n")
        func takeLast(_ prefix: String) -> Substring {
            lines.last?.hasPrefix(prefix) == true ? lines.removeLast().dropFirst(prefix.count) : ""
        }
        let reached = takeLast(Self.marksPrefix)
        owed = OwedShares(parsing: takeLast(Self.owedPrefix))
        if lines.first?.hasPrefix("seed ") != true {
            lines.insert("seed \(scenario.seed): ended with status \(status)", at: 0)
        }
        text = lines.joined(separator: "\n")
        marks = reached.split(separator: " ").compactMap { SimulationMark(named: String($0)) }
        faultCount =
            lines[0].components(separatedBy: "faults ").last.flatMap {
                Int($0.prefix(while: \.isNumber))
            } ?? 0
        let failure = (lines.dropFirst().first ?? "").prefix { $0 != "[" }
        failureKind =
            status == 0
            ? nil
            : failure.split(separator: " ").filter { !$0.contains(where: \.isNumber) }.joined(
                separator: " ")
    }

    private static func execute(_ input: String) -> (output: String, status: Int32) {
        let (process, toChild, fromChild) = (Process(), Pipe(), Pipe())
        let ended = Latch()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/prlimit")
        process.arguments = ["--cpu=\(cpuSecondsMax)", "/proc/\(getpid())/exe", "-"]
        // A backtrace takes seconds.
        process.environment = ProcessInfo.processInfo.environment.merging([
            "SWIFT_BACKTRACE": "enable=no"
        ]) { own, _ in own }
        process.standardInput = toChild
        process.standardOutput = fromChild
        process.standardError = fromChild
        process.terminationHandler = { _ in ended.open() }
        do {
            try process.run()
            try toChild.fileHandleForWriting.write(contentsOf: Data(input.utf8))
            try toChild.fileHandleForWriting.close()
            let output = try fromChild.fileHandleForReading.readToEnd() ?? Data()
            try fromChild.fileHandleForReading.close()
            ended.wait()
            return (String(decoding: output, as: UTF8.self), process.terminationStatus)
        } catch {
            return ("cannot run the scenario: \(error)", -1)
        }
    }
}
