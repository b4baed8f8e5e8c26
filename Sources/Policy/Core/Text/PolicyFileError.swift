import Base

/// An error in an operator's text file, with advice on how to fix it.
package struct PolicyFileError: Error, Equatable, CustomStringConvertible {
    package var path: String
    /// The 1-based line number, or nil if the error concerns the whole file.
    package var line: Int?
    package var problem: String
    package var remedy: String

    package init(path: String, line: Int? = nil, problem: String, remedy: String) {
        self.path = path
        self.line = line
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String {
        (line.map { "\(path):\($0)" } ?? path)
            + ": \(problem.escapedForLog); \(remedy.escapedForLog)"
    }
}
