import Base

/// Makes the initial members agree on the numbers that define the cluster's first ranges, although
/// their configurations and numbers of loops may differ.
///
/// A willing member sends its proposal with its status. When it consents, it adopts the values of a
/// member that has already consented, or else the highest proposal for each value, and stores them.
/// ```
///  frame:  bootstrap status | value u16 ...
/// ```
/// Invariant: the values of a member never change after its consent. A member begins only if all
/// have consented without a `conflict`, or if another member has begun, so all begin with the same
/// values. Owned by the bootstrap's loop. One entry per initial member.
package struct BootstrapAgreement: Sendable {
    package private(set) var values: [UInt16]
    private var isFinal: Bool
    private var heard: [NodeID: (values: [UInt16], isFinal: Bool)] = [:]

    /// `values` is this node's proposal, or what it stored when it consented.
    package init(_ values: [UInt16], stage: BootstrapStage) {
        self.values = values
        isFinal = stage > .willing
    }

    /// The status frame with this node's values.
    package func frame(_ stage: BootstrapStage, kind: UInt8) -> [UInt8] {
        var frame = BootstrapStatus.frame(stage, kind: kind)
        frame[3] += UInt8(2 * values.count)
        return frame + values.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
    }

    /// Records the values in a status frame and returns its stage. Returns nil if the frame is not
    /// recognized. Only a node that has begun may omit the values.
    package mutating func hear(_ frame: UnsafeRawBufferPointer, kind: UInt8, from node: NodeID)
        -> BootstrapStage?
    {
        let status = UnsafeRawBufferPointer(rebasing: frame.prefix(BootstrapStatus.frameBytes))
        guard let stage = BootstrapStatus.stage(in: status, kind: kind) else { return nil }
        if stage == .bootstrapped { return stage }
        guard frame.count == status.count + 2 * values.count else { return nil }
        let offsets = stride(from: status.count, to: frame.count, by: 2)
        heard[node] = (
            offsets.map { UInt16(frame[$0]) << 8 | UInt16(frame[$0 + 1]) }, stage > .willing
        )
        return stage
    }

    /// Fixes this node's values. Call it when every member has been heard.
    package mutating func consent() {
        let others = heard.sorted { $0.key < $1.key }.map(\.value)
        values =
            others.first(where: \.isFinal)?.values
            ?? others.reduce(values) { zip($0, $1.values).map { max($0, $1) } }
        isFinal = true
    }

    /// A member that has consented to other values than this node. That happens only if a member's
    /// configuration changed during the bootstrap.
    package var conflict: NodeID? {
        guard isFinal else { return nil }
        return heard.filter { $0.value.isFinal && $0.value.values != values }.keys.min()
    }
}
