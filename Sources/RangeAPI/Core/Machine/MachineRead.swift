import Base

/// A state machine's request for stored values.
@usableFromInline
package struct MachineRead {
    package let token: UInt64
    package let keys: [[UInt8]]
    /// The read may end with the value that reaches this size. The machine then gets only the
    /// values of the first keys, and at least one.
    package let bytesMax: Int
    /// Set by `MachineOutput.readDeleted`. The host fills it with the values that were in memory
    /// before the writes. The store still has the others.
    package var deletedValues: [[UInt8]?]?
    /// Set by `MachineOutput.readRecord`: the bytes to charge before the value is read.
    package var recordBytes = 0
    package var recordPool = LargeMemory.Pool.deliveries
    /// Set by `MachineOutput.readRecord` if the value is to be pushed to another node.
    package var receiver: NodeID?
    /// Set by the host once it has charged them.
    package var recordTicket: UInt64 = 0
}
