/// The ranges that a node finds on its disk at startup. `NodeStore` and the simulator's disk
/// implement it.
package protocol RangeSource {
    /// The ranges recorded in the state store.
    var states: [AppliedState] { get }
    /// Loads a range's stored state into its machine.
    func load(_ applied: AppliedState, into machine: any RangeMachine)
}
