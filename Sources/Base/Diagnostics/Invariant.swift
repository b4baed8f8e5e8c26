import CLinux

/// Stops the process if an internal assumption is violated. Active in every build configuration.
///
/// Use it only for bugs in Apus. Invalid input and environment failures must never reach an
/// invariant: invalid input is a value with a reason code, and an environment failure is a typed
/// result.
@inlinable
package func invariant(
    _ condition: @autoclosure () -> Bool, _ state: @autoclosure () -> String,
    file: StaticString = #fileID, line: UInt = #line
) {
    if !condition() { invariantFailed(state(), file: file, line: line) }
}

/// Stops the process and prints the state that should have been impossible.
@usableFromInline
package func invariantFailed(
    _ state: String, file: StaticString = #fileID, line: UInt = #line
) -> Never {
    fatalError("invariant broken at \(file):\(line): \(state)")
}

/// Exits the process after an environment failure that would make it unsafe to continue, such as a
/// disk losing data that it had accepted. Prints the reason and exits immediately, so that nothing
/// more is acknowledged.
package func exitProcess(because reason: String) -> Never {
    var text = "apus is exiting: \(reason)\n"
    text.withUTF8 { _ = write(STDERR_FILENO, $0.baseAddress, $0.count) }
    _exit(74)
}
