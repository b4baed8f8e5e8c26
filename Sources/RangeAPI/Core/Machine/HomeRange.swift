/// A local range whose machine the worker may call directly instead of sending a query.
package struct HomeRange {
    package let bounds: KeyBounds
    package let machine: any RangeMachine
    /// The engine that holds the machine's values, for reading.
    package let engine: any Engine
    /// Distinguishes the replica from every other one that this worker has ever hosted.
    package let number: UInt32

    package init(
        bounds: KeyBounds, machine: any RangeMachine, engine: any Engine, number: UInt32
    ) {
        self.bounds = bounds
        self.machine = machine
        self.engine = engine
        self.number = number
    }
}
