import Base

/// A node's progress in bootstrapping its cluster.
package enum BootstrapStage: UInt8, Comparable, Sendable, CaseIterable {
    /// The node has nothing about the cluster on disk.
    case willing = 1
    /// The node has recorded on disk that it belongs to the cluster, but has stored no cluster data
    /// yet.
    case consented = 2
    /// The node is serving, or has served.
    case bootstrapped = 3

    package static func < (left: BootstrapStage, right: BootstrapStage) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// Decides when the configured initial members may start as one cluster.
///
/// ```
///   willing --all others respond--> consented (on disk) --all have agreed--> founded
///      |
///      +--another node is founded--> refused: this node took part but has lost its data
/// ```
/// Every member must agree, and each agrees only once. A node that starts therefore knows that no
/// member starts a different cluster, and a node that lost its disk cannot vote a second time. A
/// node that has agreed starts as soon as any other member has started, even if some members are
/// down. The state machine does no I/O and tolerates duplicate and lost messages.
package struct BootstrapMachine: Sendable {
    /// The next action for the owner.
    package enum Step: Equatable, Sendable {
        case wait
        /// Record on disk that this node belongs to the cluster, then call `consent`.
        case consent
        case begin
        /// The cluster already exists and includes this node, but this node's data is gone.
        case refuse
    }

    package private(set) var stage: BootstrapStage
    private let others: [NodeID]
    private var heard: [NodeID: BootstrapStage] = [:]

    package init(stage: BootstrapStage, others: [NodeID]) {
        self.stage = stage
        self.others = others
    }

    /// The initial members from which no status has been received.
    package var missing: [NodeID] { others.filter { heard[$0] == nil } }

    package mutating func hear(_ node: NodeID, _ stage: BootstrapStage) {
        guard others.contains(node) else { return }
        heard[node] = stage
    }

    package mutating func consent() { stage = max(stage, .consented) }

    package var next: Step {
        let stages = others.compactMap { heard[$0] }
        // A node that has finished bootstrapping has seen every member agree.
        if stages.contains(.bootstrapped) { return stage == .willing ? .refuse : .begin }
        guard stages.count == others.count else { return .wait }
        if stage == .willing { return .consent }
        return stages.allSatisfy { $0 >= .consented } ? .begin : .wait
    }
}

/// The bootstrap status that a node sends to the first loop of every other node.
///
/// ```
///  frame:  length u32 = 3 | kind u8 | version u8 = 1 | stage u8
/// ```
package enum BootstrapStatus {
    package static let formatVersion: UInt8 = 1
    /// The length of a frame without the values of a `BootstrapAgreement`.
    static let frameBytes = 7

    package static func encode(_ stage: BootstrapStage, into writer: inout ByteWriter) {
        writer.append(formatVersion)
        writer.append(stage.rawValue)
    }

    package static func frame(_ stage: BootstrapStage, kind: UInt8) -> [UInt8] {
        [0, 0, 0, 3, kind, formatVersion, stage.rawValue]
    }

    /// Returns the stage in a status frame, or nil if the frame is not recognized.
    package static func stage(in frame: UnsafeRawBufferPointer, kind: UInt8) -> BootstrapStage? {
        guard frame.count == frameBytes, frame[4] == kind, frame[5] == formatVersion else {
            return nil
        }
        return BootstrapStage(rawValue: frame[6])
    }
}
