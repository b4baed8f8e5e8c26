/// What is left to do after a command line was handled: the texts to write, and the exit status.
/// A text is empty or ends with a line break.
package struct Outcome: Equatable, Sendable {
    package var output = ""
    package var errors = ""
    package var status: Int32 = 0
}

/// Ends a command with a status, and prints nothing.
package struct ExitCode: Error, Equatable {
    package static let failure = ExitCode(1)
    /// `EX_USAGE` of sysexits.h.
    package static let validationFailure = ExitCode(64)

    package let rawValue: Int32

    package init(_ rawValue: Int32) { self.rawValue = rawValue }
}

/// Ends a command with a text on standard output, and status 0.
package enum CleanExit: Error {
    case message(String)
    /// Prints the help of the command.
    case help
}

/// Ends a command with a message and its usage line on standard error, and status 64.
package struct ValidationError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
