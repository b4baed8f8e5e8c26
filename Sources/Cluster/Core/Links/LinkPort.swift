import Base

/// The shell's identifier for a connection of this loop. Keys are never reused.
package struct LinkKey: Hashable, Sendable {
    package var rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The I/O interface of `LinkMachine`, implemented by the event loop shell and by the simulator.
///
/// Only `deliver` and `report` may re-enter the machine. From those, the owner may send blocks and
/// add or remove peers.
package protocol LinkPort: AnyObject {
    /// Starts connecting to a peer that was added with `setPeer`. Returns nil if no connection can
    /// be opened. Otherwise the port later calls `connected` or `closed`.
    func dial(_ node: NodeID) -> LinkKey?
    /// Closes a connection. The port later calls `closed`.
    func close(_ connection: LinkKey, afterFlush: Bool)
    /// Returns the machine's slot for a connection, or -1 if the connection has closed.
    func slot(of connection: LinkKey) -> Int32
    func setSlot(_ connection: LinkKey, _ slot: Int32)
    /// Sets the maximum number of unconsumed input bytes that the connection may buffer.
    func setInputLimit(_ connection: LinkKey, _ count: Int)
    func pauseReading(_ connection: LinkKey)
    func resumeReading(_ connection: LinkKey)

    /// Returns whether the connection's output buffer has room for more. After returning false, the
    /// port calls `outputDrained` when it has.
    func takesOutput(_ connection: LinkKey) -> Bool
    func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer)
    func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>)

    /// Hands an accepted connection, with its unconsumed input, to this node's cluster loop. The
    /// port later calls `closed`. Returns false if the connection stays here.
    func moveToClusterLoop(_ connection: LinkKey) -> Bool

    /// Returns whether this node has a loop with that index.
    func hasLoop(_ worker: WorkerIndex) -> Bool
    /// Sends one message, given as two parts, to another loop of this node. That loop receives it
    /// in `takeMail`.
    func mail(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex)
    /// Returns the number of bytes from earlier turns that are still waiting for room in the other
    /// loop's mailbox.
    func mailBacklog(to worker: WorkerIndex) -> Int

    /// Delivers a block addressed to this loop.
    func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress)
    func report(_ event: LinkEvent)
    /// Whether a node without a cluster should join this one.
    func admitsJoiners() -> Bool
}

extension LinkPort {
    /// By default, blocks for the cluster loop are forwarded by mail.
    package func moveToClusterLoop(_ connection: LinkKey) -> Bool { false }

    package func admitsJoiners() -> Bool { true }
}
