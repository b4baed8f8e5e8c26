/// A machine with commands that no restart of their proposer's node needs. A single node commits
/// such commands without writing them; see `UnwrittenEntries`.
package protocol TransientCommands: AnyObject {
    /// Whether nothing that a client was promised depends on the command after a crash of the node
    /// that proposed it.
    func isTransient(_ command: RawSpan) -> Bool
}
