import Base

/// How far a node is with founding its cluster.
package enum BootstrapStage: UInt8, Comparable, Sendable, CaseIterable {
    /// Nothing of the cluster is on its disk.
    case willing = 1
    /// Its disk says that it belongs to the cluster; nothing has been written to it yet.
    case consented = 2
    /// It serves, or has done so.
    case bootstrapped = 3

    package static func < (left: BootstrapStage, right: BootstrapStage) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// Decides when the nodes of a list may begin as one cluster.
///
/// ```
///  willing --all others are there--> consented (on disk) --all have consented--> founded
///     |
///     +--somebody has founded it--> refused: this node took part, and its data is gone
/// ```
/// Consent is given once and by all: so whoever begins knows that nobody begins otherwise, and a
/// node that lost its disk cannot vote a second time. Who has consented begins as soon as one of
/// the others has, whoever is away then. Pure; repeats and losses do no harm.
package struct BootstrapMachine: Sendable {
    /// What the owner is to do.
    package enum Step: Equatable, Sendable {
        case wait
        /// Write to disk that this node belongs to the cluster, then call `consent`.
        case consent
        case begin
        /// The cluster exists, and knows this node with data that is not here.
        case refuse
    }

    package private(set) var stage: BootstrapStage
    private let others: [NodeID]
    private var heard: [NodeID: BootstrapStage] = [:]

    package init(stage: BootstrapStage, others: [NodeID]) {
        self.stage = stage
        self.others = others
    }

    /// Those of the list that have not been heard of.
    package var missing: [NodeID] { others.filter { heard[$0] == nil } }

    package mutating func hear(_ node: NodeID, _ stage: BootstrapStage) {
        guard others.contains(node) else { return }
        heard[node] = stage
    }

    package mutating func consent() { stage = max(stage, .consented) }

    package var next: Step {
        let stages = others.compactMap { heard[$0] }
        // Whoever has founded it knows that all have consented.
        if stages.contains(.bootstrapped) { return stage == .willing ? .refuse : .begin }
        guard stages.count == others.count else { return .wait }
        if stage == .willing { return .consent }
        return stages.allSatisfy { $0 >= .consented } ? .begin : .wait
    }
}

/// What a node says of its stage, to the first loop of each other node.
///
/// ```
///  frame:  length u32 = 3 | kind u8 | version u8 = 1 | stage u8
/// ```
package enum BootstrapStatus {
    package static let formatVersion: UInt8 = 1

    package static func encode(_ stage: BootstrapStage, into writer: inout ByteWriter) {
        writer.append(formatVersion)
        writer.append(stage.rawValue)
    }

    package static func frame(_ stage: BootstrapStage, kind: UInt8) -> [UInt8] {
        [0, 0, 0, 3, kind, formatVersion, stage.rawValue]
    }

    /// Nil for bytes that say nothing known here.
    package static func stage(in frame: UnsafeRawBufferPointer, kind: UInt8) -> BootstrapStage? {
        guard frame.count == 7, frame[4] == kind, frame[5] == formatVersion else { return nil }
        return BootstrapStage(rawValue: frame[6])
    }
}
