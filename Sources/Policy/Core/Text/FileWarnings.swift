/// Warnings about a file that is valid but probably does not do what its author wants.
///
/// Keeps the first `countMax` warnings, so that a large file cannot flood the log.
package struct FileWarnings: Equatable, Sendable {
    package static let countMax = 20

    package private(set) var messages: [String] = []

    package init() {}

    package mutating func add(_ warning: PolicyFileError) {
        if messages.count < Self.countMax {
            messages.append(warning.description)
        } else if messages.count == Self.countMax {
            messages.append("\(warning.path): further warnings are not shown")
        }
    }
}
