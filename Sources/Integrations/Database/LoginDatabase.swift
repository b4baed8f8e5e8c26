import NodeSetup
import Policy

/// Runs a fixed list of statements. Safe to use from several threads, but never from a loop.
package protocol LoginDatabase: Sendable {
    /// Loads the library and reads the files, but uses no network.
    typealias Factory =
        @Sendable (Configuration, _ statements: [String]) throws(PolicyFileError) ->
        any LoginDatabase

    /// Takes the parameters of each statement, where nil is NULL, and returns the result of each.
    /// Blocks for a bounded time.
    func run(_ parameters: [[[UInt8]?]]) throws(DatabaseFailure) -> [DatabaseRows]
}
