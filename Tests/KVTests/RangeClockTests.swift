import Base
import KV
import RangeSimulation
import Testing

@Suite("Range time advances steadily across leader changes")
struct RangeClockTests {
    private static let minute: UInt64 = 60_000
    private static let start: UInt64 = 100_000 * minute

    private static func instant(_ passed: UInt64) -> Instant {
        Instant(nanoseconds: 5_000_000_000 + passed * 1_000_000)
    }

    private static func wall(_ passed: UInt64) -> WallTime {
        WallTime(milliseconds: start + passed)
    }

    @Test("a restarted node keeps its time when it becomes leader", arguments: [false, true])
    func restart(hasTicked: Bool) {
        var clocks = PeerClocks(
            NodeClock(Self.wall(900), at: Self.instant(0), confirmed: Self.wall(0)))
        if hasTicked { clocks.tick(now: Self.instant(10), wallTime: Self.wall(910)) }
        #expect(clocks.clusterLead(among: []) == 0)
    }

    @Test("range time does not speed up for a clock that is ten minutes fast")
    func fast() {
        var clock = RangeClock()
        let ahead = 10 * Self.minute
        clock.observeOwnEpoch(Self.wall(0), at: Self.instant(0), Self.wall(ahead))
        let time = clock.time(at: Self.instant(Self.minute), Self.wall(ahead + Self.minute))
        #expect(time == Self.wall(Self.minute))
        #expect(clock.hostTime(at: time) == Self.wall(ahead + Self.minute))
    }

    @Test(
        "a delay with its margin does not end early while a new leader catches up",
        arguments: [35, 249] as [UInt64], [1_000, 2_000, 60_000] as [UInt64])
    func catchingUp(lag: UInt64, delay: UInt64) {
        var clock = RangeClock()
        clock.observeOwnEpoch(Self.wall(0), at: Self.instant(lag), Self.wall(lag))
        clock.takeOver(from: Self.wall(0), ownLead: 0, at: Self.instant(lag), Self.wall(lag))
        let times = stride(from: lag, to: 100_000, by: 100).map {
            clock.time(at: Self.instant($0), Self.wall($0)).milliseconds
        }
        let longest = zip(times, times.dropFirst(Int(delay / 100))).map { $1 - $0 }.max() ?? 0
        #expect(longest > delay && longest <= delay + RangeClock.gain(within: delay))
    }

    @Test("range time that is ahead of the clock keeps advancing while the clock catches up")
    func ahead() {
        var clock = RangeClock()
        clock.takeOver(
            from: Self.wall(10 * Self.minute), ownLead: 0, at: Self.instant(0), Self.wall(0))
        let time = clock.time(at: Self.instant(100 * Self.minute), Self.wall(100 * Self.minute))
        #expect(time == Self.wall(109 * Self.minute))
    }

    @Test(
        "range time does not go back if a new leader has learned it from a delayed entry",
        arguments: [0, 3_000, 600_000] as [UInt64])
    func delayedEntry(ahead: UInt64) {
        var clock = RangeClock()
        let (now, hostTime) = (Self.instant(2_000), Self.wall(ahead + 2_000))
        clock.observeOwnEpoch(Self.wall(0), at: now, hostTime)
        clock.takeOver(from: Self.wall(0), ownLead: Int64(ahead), at: now, hostTime)
        #expect(clock.time(at: now, hostTime) == Self.wall(2_000))
    }

    @Test(
        "range time does not go back if a pause has delayed the entry that informs a follower",
        arguments: [7_000, 3_600_000] as [UInt64])
    func pausedFollower(pause: UInt64) {
        var clock = RangeClock()
        let (now, hostTime) = (Self.instant(pause), Self.wall(pause))
        clock.hear(Self.wall(0), at: Self.instant(0), Self.wall(0))
        clock.observeOwnEpoch(Self.wall(10), at: now, hostTime)
        clock.takeOver(from: Self.wall(10), ownLead: 0, at: now, hostTime)
        #expect(clock.time(at: now, hostTime) == hostTime)
    }

    @Test("a former leader corrects a fast clock that no delay can explain")
    func fastFormerLeader() {
        var clock = RangeClock()
        let ahead = 10 * Self.minute
        let (now, hostTime) = (Self.instant(7_000), Self.wall(ahead + 7_000))
        clock.takeOver(from: Self.wall(0), ownLead: 0, at: Self.instant(0), Self.wall(ahead))
        clock.observeOwnEpoch(Self.wall(7_000), at: now, hostTime)
        #expect(clock.time(at: now, hostTime) == Self.wall(7_000))
    }

    @Test(
        "range time does not go back if a leader applies its own entry after an election",
        arguments: [2_000, 7_000, 3_600_000] as [UInt64])
    func formerLeader(outage: UInt64) {
        var clock = RangeClock()
        let (now, hostTime) = (Self.instant(outage), Self.wall(outage))
        clock.takeOver(from: Self.wall(0), ownLead: 0, at: Self.instant(0), Self.wall(0))
        clock.observeOwnEpoch(Self.wall(0), at: now, hostTime)
        clock.takeOver(from: Self.wall(0), ownLead: 0, at: now, hostTime)
        #expect(clock.time(at: now, hostTime) == hostTime)
    }

    @Test(
        "a leader that has learned nothing from entries takes the cluster time",
        arguments: [-1, 1] as [Int64])
    func uninformed(sign: Int64) {
        var clock = RangeClock()
        let hostTime = Self.wall(Self.minute).shifted(byMilliseconds: sign * 30_000)
        clock.takeOver(from: Self.wall(0), ownLead: sign * 30_000, at: Self.instant(0), hostTime)
        #expect(clock.time(at: Self.instant(0), hostTime) == Self.wall(Self.minute))
    }

    @Test("range time includes the period during which all nodes were down")
    func off() {
        var clock = RangeClock()
        let days = 3 * 24 * 60 * Self.minute
        clock.hear(Self.wall(0), at: Self.instant(0), Self.wall(days))
        #expect(clock.time(at: Self.instant(1), Self.wall(days + 1)) == Self.wall(days + 1))
    }

    @Test("a new leader whose clock is ten minutes fast expires nothing with five minutes left")
    func newLeader() {
        let stage = FastNode(ahead: 10 * Self.minute, due: Self.wall(5 * Self.minute))
        stage.observeOwnEpoch(at: Self.wall(0))
        stage.lead(after: Self.minute)
        #expect(stage.takeProposals() == [Self.wall(Self.minute)])
        stage.turn(after: 5 * Self.minute - 1_000)
        #expect(stage.takeProposals().isEmpty)
        stage.turn(after: 5 * Self.minute)
        #expect(stage.takeProposals().count == 1)
    }

    /// A replica on a node whose clock runs ahead. Its range has timed work scheduled.
    private final class FastNode {
        private let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        private let consensus = WorkerAddress(node: NodeID(1), worker: .consensus)
        private let sendBuffer = SendBuffer()
        private let host: RangeHost
        private let state: AppliedState
        private let ahead: UInt64

        init(ahead: UInt64, due: WallTime) {
            self.ahead = ahead
            var range = RangeMap.initialRanges(
                store: .inbox, count: 1, node: address.node, workers: 1)[0]
            range.voters = (1...3).map { NodeID($0) }
            state = AppliedState(range)
            host = RangeHost(
                address: address, workers: 1, sendBuffer: sendBuffer, map: RangeMap([range]),
                seed: 1,
                consensus: consensus)
            let machine = JournalMachine()
            var command = ByteWriter()
            JournalMachine.append([0x21], 1, at: due.milliseconds, into: &command)
            let position = ApplyPosition(
                index: 1, time: RangeClockTests.wall(0), term: 1, isLeader: false)
            machine.apply(
                command.array.span.bytes, at: position,
                output: MachineOutput(sendBuffer: SendBuffer()))
            host.open(state, machine: machine)
        }

        func turn(after passed: UInt64) {
            let now = RangeClockTests.instant(passed)
            while host.turn(now: now, wallTime: RangeClockTests.wall(ahead + passed)) {}
        }

        /// Applies an entry in which the leader, on another node, records that this node is alive.
        func observeOwnEpoch(at time: WallTime) {
            var entry = ByteWriter()
            entry.append(UInt8(1))
            entry.append(bigEndian: time.milliseconds)
            entry.append(bigEndian: UInt32(27))
            entry.append(EntryKind.begin.rawValue)
            entry.append(bigEndian: UInt64(2))
            entry.append(bigEndian: UInt16(0))
            entry.append(bigEndian: address.node.rawValue)
            entry.append(bigEndian: UInt64(1))
            var update = ByteWriter()
            CommittedEntry(range: state.descriptor.id, index: state.logIndex + 1, term: 2)
                .encode(entry.array, into: &update)
            host.receive(
                .entryCommitted, update.array.span.bytes, from: consensus,
                now: RangeClockTests.instant(0))
            turn(after: 0)
        }

        /// Makes this replica the leader and gives it an entry to propose.
        func lead(after passed: UInt64) {
            var update = ByteWriter()
            Leadership(range: state.descriptor.id, term: 3, isHere: true, leader: address.node)
                .encode(into: &update)
            host.receive(
                .leadership, update.array.span.bytes, from: consensus,
                now: RangeClockTests.instant(passed))
            host.fence(NodeID(3), through: LivenessEpoch(1))
            turn(after: passed)
        }

        /// The timestamps of the entries proposed since the last call.
        func takeProposals() -> [WallTime] {
            var times: [WallTime] = []
            let block = sendBuffer.block(to: consensus)
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                guard kind == .entryProposal else { return }
                var reader = ByteReader(body)
                _ = try? reader.readRangeID(body)
                _ = try? reader.readUInt8(body)
                times.append(WallTime(milliseconds: (try? reader.readUInt64(body)) ?? 0))
            }
            block.bytes.removeAll()
            return times
        }
    }
}
