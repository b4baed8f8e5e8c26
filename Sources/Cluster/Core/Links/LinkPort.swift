import Base

/// A connection of this loop, as its shell knows it. Never used again.
package struct LinkKey: Hashable, Sendable {
    package var rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// What `LinkMachine` asks of its surroundings: the shell over an event loop, or a simulator.
///
/// No call of it calls the machine back, but for `deliver` and `report`, from which the owner may
/// send and set or remove peers.
package protocol LinkPort: AnyObject {
    /// Begins to open a connection to a peer, which `setPeer` has told the port of; nil if there is
    /// no room. `connected` or `closed` follows.
    func dial(_ node: NodeID) -> LinkKey?
    /// `closed` follows.
    func close(_ connection: LinkKey, afterFlush: Bool)
    /// The machine's own index of a connection, -1 if it has ended.
    func slot(of connection: LinkKey) -> Int32
    func setSlot(_ connection: LinkKey, _ slot: Int32)
    /// Bytes that the connection may keep unconsumed.
    func setInputLimit(_ connection: LinkKey, _ count: Int)
    func pauseReading(_ connection: LinkKey)
    func resumeReading(_ connection: LinkKey)

    /// Whether the connection's output is short enough for more. After a no, `outputDrained`
    /// follows.
    func takesOutput(_ connection: LinkKey) -> Bool
    func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer)
    func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>)

    /// Whether this node has such a loop.
    func hasLoop(_ worker: WorkerIndex) -> Bool
    /// One piece of mail to another loop of this node, in two parts; comes out at `takeMail` there.
    func mail(_ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex)
    /// Bytes that the other loop had no room for since an earlier turn.
    func mailBacklog(to worker: WorkerIndex) -> Int

    /// A block for this loop.
    func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress)
    func report(_ event: LinkEvent)
}
