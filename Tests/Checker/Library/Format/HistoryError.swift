/// The reason why a history is malformed. It implies no fault of the broker.
package struct HistoryError: Error, Equatable, CustomStringConvertible {
    /// The line number, from 1. 0 if the events were not read from text.
    package var line = 0
    package let problem: String

    package init(_ problem: String) { self.problem = problem }

    package var description: String { line == 0 ? problem : "line \(line): \(problem)" }
}
