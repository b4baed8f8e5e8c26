import Base
import Cluster

/// Runs many membership state machines on one thread, over a network with loss, delay and
/// partitions. A run is deterministic for a given seed.
///
/// The caller injects faults (`lossPermille`, `isCut`, `kill`, `pause`, ...). Checkers read each
/// member's view (`members`) and the times at which views changed (`viewChanges`).
package final class GossipNet {
    enum Event {
        case tick(Int, generation: Int)
        case datagram([UInt8], from: MemberAddress, to: MemberAddress)
        /// A message of a state exchange that `opener` started with `other`.
        case exchange([UInt8], opener: Int, other: Int, toOpener: Bool, generations: (Int, Int))
        case resume(Int)
    }

    /// A change in one member's view of another member.
    package struct ViewChange {
        package var at: Instant
        package var observer: Int
        package var node: NodeID
        package var state: MemberState
    }

    package private(set) var now = Instant(nanoseconds: 1_000_000_000_000)
    package let members: [SimulatedMember]
    package var viewChanges: [ViewChange] = []
    package var warnings: [(observer: Int, warning: MembershipWarning)] = []
    /// The datagram loss rate, per thousand.
    package var lossPermille = 0
    /// Whether datagrams and streams from one member to another are blocked. The arguments are
    /// member indices.
    package var isCut: (Int, Int) -> Bool = { _, _ in false }
    package private(set) var datagramsLost = 0
    /// The number of datagrams sent, and the bytes sent in datagrams and state exchanges.
    package private(set) var datagramCount = 0
    package private(set) var sentBytes = 0
    /// The overhead of a datagram: the IP and UDP headers, and encryption.
    private static let datagramOverhead = 28 + CipherFormat.overhead

    package var random: SeededRandom
    private var queue = EventQueue<Event>()
    private var addresses: [MemberAddress: Int] = [:]
    private var nextAddress: UInt32 = 0x0A00_0001
    private let configure: (inout MembershipOptions) -> Void

    package init(
        seed: UInt64, count: Int, configure: @escaping (inout MembershipOptions) -> Void = { _ in }
    ) {
        random = SeededRandom(seed: seed)
        self.configure = configure
        var members: [SimulatedMember] = []
        for _ in 0..<count { members.append(SimulatedMember(node: NodeID(random.next() | 1))) }
        self.members = members
    }

    package func wallTime(of index: Int) -> WallTime {
        let time = 1_750_000_000_000 + Int64(now.nanoseconds / 1_000_000)
        return WallTime(milliseconds: UInt64(time + members[index].clockOffset))
    }

    // MARK: Node lifecycle

    /// Starts a node at a new address, like a process that is restarted on another host.
    package func start(_ index: Int, seeds: [Int]) {
        let member = members[index]
        if member.address != .unknown { addresses[member.address] = nil }
        member.address = MemberAddress(IPAddress(v4: nextAddress), port: 7946)
        nextAddress += 1
        addresses[member.address] = index
        member.epoch.rawValue += 1
        member.generation += 1
        member.pausedUntil = nil
        member.waiting = []
        var options = MembershipOptions(
            node: member.node, epoch: member.epoch, address: member.address)
        options.cluster = ClusterID(high: 1, low: 2)
        configure(&options)
        var machine = MembershipMachine(options: options, now: now, seed: random.next())
        member.seeds = seeds
        member.nextLookup = now
        for name in member.metadata.keys.sorted() {
            _ = machine.setMetadataEntry(name, member.metadata[name], wallTime(of: index))
        }
        member.machine = machine
        let phase = Duration.milliseconds(Int64(random.below(100)))
        queue.insert(.tick(index, generation: member.generation), at: now + phase)
    }

    package func kill(_ index: Int) {
        members[index].machine = nil
        members[index].generation += 1
    }

    /// Suspends a process for `span`. The process can detect the pause only from its clock.
    package func pause(_ index: Int, for span: Duration) {
        members[index].pausedUntil = now + span
        queue.insert(.resume(index), at: now + span)
    }

    package func leave(_ index: Int) {
        members[index].machine?.leave(at: now)
        carryOut(index)
    }

    package func setMetadataEntry(_ index: Int, _ name: String, _ value: [UInt8]?) {
        members[index].metadata[name] = value
        let wallTime = wallTime(of: index)
        _ = members[index].machine?.setMetadataEntry(name, value, wallTime)
    }

    // MARK: Time

    package func run(for span: Duration) { run(for: span, until: { false }) }

    /// Runs until `condition` holds, checking it every 50 ms. Returns false if it never holds
    /// within `span`.
    @discardableResult
    package func run(for span: Duration, until condition: () -> Bool) -> Bool {
        let end = now + span
        while now < end {
            if condition() { return true }
            let step = min(end, now + .milliseconds(50))
            while let time = queue.nextTime, time <= step, let next = queue.pop() {
                now = next.time
                handle(next.event)
            }
            now = step
        }
        return condition()
    }

    private func handle(_ event: Event) {
        switch event {
        case .tick(let index, let generation):
            let member = members[index]
            guard member.generation == generation, member.isRunning else { return }
            if let end = member.pausedUntil {
                return queue.insert(.tick(index, generation: generation), at: end + .nanoseconds(1))
            }
            if now >= member.nextLookup {
                member.machine?.setSeeds(member.seeds.map { members[$0].address })
                member.nextLookup = now + .seconds(30)
            }
            member.machine?.tick(now)
            carryOut(index)
            queue.insert(.tick(index, generation: generation), at: now + .milliseconds(100))
        case .datagram(let bytes, let from, let to):
            guard let index = addresses[to] else { return }
            deliver(bytes, from, to: index)
        case .exchange(let bytes, let opener, let other, let toOpener, let generations):
            deliver(bytes, opener, other, toOpener: toOpener, generations)
        case .resume(let index):
            let member = members[index]
            member.pausedUntil = nil
            let waiting = member.waiting
            member.waiting = []
            for envelope in waiting { deliver(envelope.bytes, envelope.from, to: index) }
        }
    }

    private func deliver(_ bytes: [UInt8], _ from: MemberAddress, to index: Int) {
        let member = members[index]
        guard member.isRunning else { return }
        if member.pausedUntil != nil {
            if member.waiting.count < SimulatedMember.waitingMax {
                member.waiting.append((bytes, from))
            }
            return
        }
        let wallTime = wallTime(of: index)
        bytes.withRawSpan { member.machine?.receive($0, from: from, now, wallTime) }
        carryOut(index)
    }

    // MARK: The network

    private func carryOut(_ index: Int) {
        guard let actions = members[index].machine?.takeActions() else { return }
        for action in actions {
            switch action {
            case .send(let bytes, let address): send(bytes, from: index, to: address)
            case .exchange(let address): open(index, with: address)
            case .tell(.member(let member, _)):
                viewChanges.append(
                    ViewChange(at: now, observer: index, node: member.node, state: member.state))
            case .tell(.warning(let warning)): warnings.append((index, warning))
            case .tell(.hasLeft): kill(index)
            case .tell: break
            }
        }
    }

    private func delay() -> Duration { .microseconds(Int64(100 + random.below(2_000))) }

    private func send(_ bytes: [UInt8], from index: Int, to address: MemberAddress) {
        datagramCount += 1
        sentBytes += bytes.count + Self.datagramOverhead
        guard let target = addresses[address], !isCut(index, target),
            random.below(1_000) >= lossPermille
        else {
            datagramsLost += 1
            return
        }
        queue.insert(
            .datagram(bytes, from: members[index].address, to: address), at: now + delay())
    }

    /// Opens a state exchange. A stream needs connectivity in both directions. Packet loss only
    /// delays it.
    private func open(_ index: Int, with address: MemberAddress) {
        guard let other = addresses[address], members[other].isRunning, !isCut(index, other),
            !isCut(other, index), let message = members[index].machine?.openExchange()
        else { return }
        sentBytes += message.count
        let generations = (members[index].generation, members[other].generation)
        queue.insert(
            .exchange(
                message, opener: index, other: other, toOpener: false, generations: generations),
            at: now + delay() + delay())
    }

    private func deliver(
        _ bytes: [UInt8], _ opener: Int, _ other: Int, toOpener: Bool, _ generations: (Int, Int)
    ) {
        let (to, from) = toOpener ? (opener, other) : (other, opener)
        let receiver = members[to]
        guard members[opener].generation == generations.0,
            members[other].generation == generations.1,
            receiver.isRunning, !isCut(from, to)
        else { return }
        if let end = receiver.pausedUntil {
            return queue.insert(
                .exchange(
                    bytes, opener: opener, other: other, toOpener: toOpener,
                    generations: generations),
                at: end + .nanoseconds(1))
        }
        let wallTime = wallTime(of: to)
        let step = bytes.withRawSpan {
            receiver.machine?.receiveExchange(
                $0, from: members[from].address, isInitiator: toOpener, now, wallTime)
        }
        carryOut(to)
        guard case .response(let response, _) = step else { return }
        sentBytes += response.count
        queue.insert(
            .exchange(
                response, opener: opener, other: other, toOpener: !toOpener,
                generations: generations),
            at: now + delay())
    }
}
