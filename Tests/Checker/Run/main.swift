import Checker
import Glibc

// Usage: check-history [--all] FILE...
// Checks histories (see Tests/Checker/README.md). Exits with 1 if a history has a violation, and
// with 2 if one cannot be read.

/// The number of violations that are shown per invariant, shortest first. The others are only
/// counted.
let shownMax = CommandLine.arguments.contains("--all") ? Report.violationsMax : 3

func line(_ text: String) {
    let bytes = Array((text + "\n").utf8)
    _ = bytes.withUnsafeBytes { write(STDOUT_FILENO, $0.baseAddress, $0.count) }
}

/// Calls `take` with every event of a file.
func read(_ path: String, _ take: (Event) throws(HistoryError) -> Void) throws(HistoryError) {
    let file = open(path, O_RDONLY)
    guard file >= 0 else { throw HistoryError("\(path) cannot be opened") }
    defer { _ = close(file) }
    var reader = HistoryReader()
    var buffer = [UInt8](repeating: 0, count: 1 << 18)
    while true {
        let count = buffer.withUnsafeMutableBytes { Glibc.read(file, $0.baseAddress, $0.count) }
        guard count >= 0 else { throw HistoryError("\(path) cannot be read") }
        if count == 0 { return try reader.close(take) }
        try reader.receive(Array(buffer[..<count]), take)
    }
}

func show(_ report: Report, events: Int) {
    line("  \(events) events" + (report.isSettled ? "" : ", not settled: losses are not checked"))
    for invariant in Invariant.allCases {
        let (checked, broken) = (
            report.checked[invariant.rawValue], report.broken[invariant.rawValue]
        )
        let result = broken > 0 ? "BROKEN \(broken) times" : checked > 0 ? "holds" : "not exercised"
        let name = invariant.name + String(repeating: " ", count: 4 - invariant.name.utf8.count)
        line("  \(name)\(result), \(checked) checked: \(invariant.title)")
    }
}

/// Prints each violation with its proof, reading the file again to find the events.
func tell(_ violations: [Violation], of path: String) throws(HistoryError) {
    let wanted = Set(violations.flatMap(\.events))
    var told: [Int: String] = [:]
    var formatter = EventFormatter()
    var number = 0
    try read(path) { event in
        formatter.follow(event)
        if wanted.contains(number) { told[number] = formatter.tell(event) }
        number += 1
    }
    for violation in violations {
        line("\n\(violation.invariant.name) is broken: \(violation.summary)")
        for event in violation.events { line(told[event] ?? "") }
    }
}

func check(_ path: String) throws(HistoryError) -> Bool {
    line(path)
    var checker = HistoryChecker()
    var events = 0
    try read(path) { event throws(HistoryError) in
        events += 1
        try checker.receive(event)
    }
    let report = checker.close()
    show(report, events: events)
    let shown = Invariant.allCases.flatMap { invariant in
        report.violations.filter { $0.invariant == invariant }
            .sorted { $0.events.count < $1.events.count }.prefix(shownMax)
    }
    if !shown.isEmpty { try tell(shown, of: path) }
    return shown.isEmpty
}

let paths = CommandLine.arguments.dropFirst().filter { $0 != "--all" }
var status: Int32 = paths.isEmpty ? 2 : 0
if paths.isEmpty { line("usage: check-history [--all] FILE...") }
for path in paths {
    do throws(HistoryError) {
        if try !check(path) { status = max(status, 1) }
    } catch {
        line("  \(error)")
        status = 2
    }
}
exit(status)
