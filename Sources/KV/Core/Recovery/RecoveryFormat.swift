import Base
import Raft

/// Layout: Sources/FORMATS.md, recovery.
extension RecoveryMessage: WireMessage {
    package static let formatVersion: UInt8 = 1

    private enum Kind: UInt8, WireValue {
        case request = 1, response, poll, report, expel, begun, recovered, ended, inquiry, coverage,
            create
    }

    package func write(to wire: inout Wire) {
        wire.version(Self.formatVersion)
        switch self {
        case .request(let ticket, let request): wire.put(Kind.request, ticket, request)
        case .response(let ticket, let response): wire.put(Kind.response, ticket, response)
        case .poll(let poll): wire.put(Kind.poll, poll)
        case .report(let report): wire.put(Kind.report, report)
        case .expel(let nodes): wire.put(Kind.expel, nodes)
        case .inquiry(let tick): wire.put(Kind.inquiry, tick)
        case .coverage(let tick, let coverage): wire.put(Kind.coverage, tick, coverage)
        case .create(let range): wire.put(Kind.create, range)
        case .begun: wire.put(Kind.begun)
        case .recovered(let range, let lastIndex): wire.put(Kind.recovered, range, lastIndex)
        case .ended: wire.put(Kind.ended)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        wire.version(formatVersion)
        return switch wire.read() as Kind {
        case .request: .request(wire.read(), wire.read())
        case .response: .response(wire.read(), wire.read())
        case .poll: .poll(wire.read())
        case .report: .report(wire.read())
        case .expel: .expel(wire.read())
        case .inquiry: .inquiry(tick: wire.read())
        case .coverage: .coverage(tick: wire.read(), wire.read())
        case .create: .create(wire.read())
        case .begun: .begun
        case .recovered: .recovered(wire.read(), lastIndex: wire.read())
        case .ended: .ended
        }
    }
}

extension RecoveryRequest: WireRecord {
    package static var blank: Self { Self(lost: [], acceptsDataLoss: false) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&lost)
        wire.affirmation(&acceptsDataLoss)
    }
}

extension RecoveryResponse: WireRecord {
    package static var blank: Self { Self(.possible) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&verdict)
        wire.field(&nodes)
        wire.field(&ranges)
        wire.field(&lostSpans)
    }
}

extension RecoveryPoll: WireRecord {
    package static var blank: Self { Self(round: 0, stage: .survey, lost: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&round)
        wire.field(&stage)
        wire.field(&lost)
        wire.affirmation(&hasForced)
        wire.list(&orders, .u32, blank: RecoveryOrder(bestReplica: .blank, term: 0)) {
            wire, order in
            wire.field(&order.bestReplica)
            wire.term(&order.term)
            wire.require(order.term > order.bestReplica.term)
        }
        wire.field(&superseded)
        wire.field(&successors)
    }
}

extension RecoveryReport: WireRecord {
    package static var blank: Self {
        Self(
            round: 0, known: [], gone: [], heard: [], hasExpelled: false, views: [],
            coverage: .blank)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&round)
        wire.field(&known)
        wire.field(&gone)
        wire.field(&heard)
        wire.affirmation(&hasExpelled)
        wire.field(&views)
        wire.field(&coverage)
    }
}

extension Coverage: WireRecord {
    package static var blank: Self { Self(replicas: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.term(&highest)
        wire.affirmation(&isChanging)
        wire.field(&replicas)
    }
}

extension ReplicaView: WireRecord {
    package static var blank: Self {
        Self(
            range: .blank, node: NodeID(0), replica: .none, members: .blank,
            applied: EntryID(term: 0, index: 0))
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&node)
        wire.field(&replica)
        wire.field(&members)
        wire.field(&activity)
        wire.term(&term)
        let count = wire.count(termEnds.count, .u32)
        wire.entry(&applied)
        if wire.isReading { termEnds = Array(repeating: applied, count: count) }
        for index in termEnds.indices { wire.entry(&termEnds[index]) }
    }
}

extension Wire {
    /// A flag that only the byte 1 sets.
    fileprivate mutating func affirmation(_ isSet: inout Bool) {
        if isReading { isSet = UInt8.read(from: &self) == 1 } else { field(&isSet) }
    }

    /// Very large terms are refused, so that adding to one cannot overflow.
    fileprivate mutating func term(_ term: inout UInt64) {
        field(&term)
        require(term < 1 << 61)
    }

    fileprivate mutating func entry(_ entry: inout EntryID) {
        term(&entry.term)
        field(&entry.index)
    }
}
