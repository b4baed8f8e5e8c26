import Base
import KV
import RangeSimulation
import Testing

@Suite("Messages to a range that has moved")
struct MessageForwardingTests {
    /// Simulates a host that has no replica of the range. Returns the message that the host
    /// forwards.
    private func pass(
        _ message: [UInt8], from sender: WorkerAddress, at address: WorkerAddress,
        to leader: WorkerAddress
    ) -> [UInt8] {
        let sendBuffer = SendBuffer()
        let range = RangeDescriptor(
            id: RangeID(store: .inbox, number: 1), bounds: .all, leader: leader,
            voters: [leader.node])
        let host = RangeHost(
            address: address, workers: 1, sendBuffer: sendBuffer, map: RangeMap([range]), seed: 1)
        host.receive(.inboxCredit, message.span.bytes, from: sender, now: Instant(nanoseconds: 1))
        // Skip the frame's length and kind.
        return Array(sendBuffer.block(to: leader).bytes.array.dropFirst(5))
    }

    @Test("a forwarded message names its original author after any number of hops")
    func author() throws {
        let addresses = (1...4).map { WorkerAddress(node: NodeID($0), worker: WorkerIndex(2)) }
        var writer = ByteWriter()
        MachineMessage.encodeHead(
            range: RangeID(store: .inbox, number: 1), boundaryVersion: 1,
            key: [UInt8]([0x21]).span.bytes, into: &writer)
        writer.append(UInt8(0xCC))
        var message = Array(writer.bytes)
        for at in 1...2 {
            message = pass(
                message, from: addresses[at - 1], at: addresses[at], to: addresses[at + 1])
            let bytes = message.span.bytes
            var reader = ByteReader(bytes)
            let head = try MachineMessage(bytes, reader: &reader)
            #expect(head.hops == at)
            #expect(head.author == addresses[0])
            #expect(message.last == 0xCC)
        }
    }

    @Test("a message that is never retried is dropped if a newer one from its author arrived first")
    func overtaken() throws {
        let addresses = (1...4).map { WorkerAddress(node: NodeID($0), worker: WorkerIndex(0)) }
        let range = RangeDescriptor(
            id: RangeID(store: .inbox, number: 1), bounds: .all, leader: addresses[0],
            voters: [addresses[0].node])
        let host = RangeHost(
            address: addresses[0], workers: 1, sendBuffer: SendBuffer(), map: RangeMap([range]),
            seed: 1)
        let machine = JournalMachine()
        host.add(range, machine: machine)
        func hear(
            _ kind: MessageKind, _ number: UInt64, of author: WorkerAddress,
            by sender: WorkerAddress
        ) {
            var message = ByteWriter()
            let epoch = LivenessEpoch(number / 100)
            MachineMessage.encodeHead(
                range: range.id, boundaryVersion: 1, key: [UInt8]([0x21]).span.bytes,
                serial: MachineMessage.Serial(epoch: epoch, number: number % 100),
                passedOn: author == sender ? nil : (1, author), into: &message)
            host.receive(kind, message.array.span.bytes, from: sender, now: .zero)
            while host.turn(now: .zero, wallTime: .zero) {}
        }
        hear(.inboxUnlogged, 101, of: addresses[1], by: addresses[3])
        hear(.inboxUnlogged, 103, of: addresses[1], by: addresses[2])
        #expect(machine.messages == 2)
        hear(.inboxUnlogged, 102, of: addresses[1], by: addresses[3])
        #expect(machine.messages == 2 && host.metrics.qos0Lost == 1)
        hear(.inboxUnlogged, 101, of: addresses[2], by: addresses[3])
        hear(.inboxCredit, 0, of: addresses[1], by: addresses[3])
        #expect(machine.messages == 4)
        // The author's node has restarted, so its serial numbers start again.
        hear(.inboxUnlogged, 201, of: addresses[1], by: addresses[1])
        #expect(machine.messages == 5 && host.metrics.qos0Lost == 1)
    }

    /// Builds a message with a payload of `byteCount` bytes, one megabyte by default.
    private func message(
        _ key: UInt8, to range: RangeDescriptor, byteCount: Int = 1 << 20
    ) -> [UInt8] {
        var message = ByteWriter()
        MachineMessage.encodeHead(
            range: range.id, boundaryVersion: range.boundaryVersion, key: [key].span.bytes,
            into: &message)
        message.append([UInt8](repeating: 0, count: byteCount))
        return message.array
    }

    @Test("a full queue drops QoS 0 messages but accepts other messages that are never retried")
    func fullQueue() {
        let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        let range = RangeDescriptor(
            id: RangeID(store: .inbox, number: 1), bounds: .all, leader: address,
            voters: [address.node])
        let host = RangeHost(
            address: address, workers: 1, sendBuffer: SendBuffer(), map: RangeMap([range]), seed: 1)
        let machine = JournalMachine()
        host.add(range, machine: machine)
        let large = message(0x21, to: range)
        let small = message(0x21, to: range, byteCount: 0)
        func hear(_ kind: MessageKind, _ message: [UInt8]) {
            host.receive(kind, message.span.bytes, from: address, now: .zero)
        }
        let count = RangeLimits.hostQueueBytesMax >> 20
        for _ in 0..<count { hear(.inboxUnlogged, large) }
        #expect(host.droppedMessages == 0)
        hear(.inboxUnlogged, small)
        #expect(host.droppedMessages == 1)
        hear(.inboxCredit, small)
        hear(.ownerAnnounce, small)
        #expect(host.droppedMessages == 1)
        while host.turn(now: .zero, wallTime: .zero) {}
        #expect(machine.messages == count + 2)
    }

    @Test("messages are processed by byte budget, so a busy range does not starve the others")
    func fairness() {
        let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        let bounds = [KeyBounds(start: [], end: [0x80]), KeyBounds(start: [0x80], end: nil)]
        let ranges = bounds.enumerated().map { number, bounds in
            RangeDescriptor(
                id: RangeID(store: .inbox, number: UInt64(number + 1)), bounds: bounds,
                leader: address, voters: [address.node])
        }
        let host = RangeHost(
            address: address, workers: 1, sendBuffer: SendBuffer(), map: RangeMap(ranges), seed: 1)
        let machines = ranges.map { range in
            let machine = JournalMachine()
            host.add(range, machine: machine)
            return machine
        }
        let flood = message(0x21, to: ranges[0])
        let other = message(0x91, to: ranges[1], byteCount: 0)
        for _ in 0..<3 { host.receive(.inboxUnlogged, flood.span.bytes, from: address, now: .zero) }
        host.receive(.inboxUnlogged, other.span.bytes, from: address, now: .zero)
        #expect(host.turn(now: .zero, wallTime: .zero))
        #expect(machines.map(\.messages) == [1, 0])
        #expect(host.turn(now: .zero, wallTime: .zero))
        #expect(machines.map(\.messages) == [2, 1])
        while host.turn(now: .zero, wallTime: .zero) {}
        #expect(machines.map(\.messages) == [3, 1])
    }

    @Test("a message is not forwarded to a new leader if the old leader processed a newer one")
    func overtakenAtLastLeader() {
        let sendBuffer = SendBuffer()
        let addresses = (1...3).map { WorkerAddress(node: NodeID($0), worker: WorkerIndex(0)) }
        let (own, heir, author) = (addresses[0], addresses[1], addresses[2])
        let consensus = WorkerAddress(node: own.node, worker: .consensus)
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: own.node, workers: 1)[0]
        range.voters = [own.node, heir.node]
        let host = RangeHost(
            address: own, workers: 1, sendBuffer: sendBuffer, map: RangeMap([range]), seed: 1,
            consensus: consensus)
        let machine = JournalMachine()
        host.open(AppliedState(range), machine: machine)
        func tell(
            _ kind: MessageKind, from sender: WorkerAddress, _ write: (inout ByteWriter) -> Void
        ) {
            var writer = ByteWriter()
            write(&writer)
            host.receive(kind, writer.array.span.bytes, from: sender, now: .zero)
            while host.turn(now: .zero, wallTime: .zero) {}
        }
        func hear(_ number: UInt64) {
            tell(.inboxUnlogged, from: author) {
                MachineMessage.encodeHead(
                    range: range.id, boundaryVersion: 1, key: [UInt8]([0x21]).span.bytes,
                    serial: MachineMessage.Serial(epoch: LivenessEpoch(1), number: number),
                    into: &$0)
            }
        }
        for (term, leader, numbers) in [(2, own, [2]), (3, heir, [1, 3])] {
            let update = Leadership(
                range: range.id, term: UInt64(term), isHere: leader == own, leader: leader.node)
            tell(.leadership, from: consensus) { update.encode(into: &$0) }
            for number in numbers { hear(UInt64(number)) }
        }
        var passedOn = 0
        _ = SendBuffer.forEachFrame(in: sendBuffer.block(to: heir).bytes.bytes) { kind, _ in
            if kind == .inboxUnlogged { passedOn += 1 }
        }
        #expect(machine.messages == 1 && host.metrics.qos0Lost == 1 && passedOn == 1)
    }

    @Test(
        "a follower forwards messages that are meant for the leader",
        arguments: [MessageKind.inboxCredit, .groupCredit, .routePatchApplied])
    func follower(kind: MessageKind) {
        let sendBuffer = SendBuffer()
        let own = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        let consensus = WorkerAddress(node: NodeID(1), worker: .consensus)
        let leader = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: own.node, workers: 1)[0]
        range.voters = [own.node, leader.node]
        let host = RangeHost(
            address: own, workers: 1, sendBuffer: sendBuffer, map: RangeMap([range]), seed: 1,
            consensus: consensus)
        host.open(AppliedState(range), machine: JournalMachine())
        var update = ByteWriter()
        Leadership(range: range.id, term: 2, isHere: false, leader: leader.node)
            .encode(into: &update)
        var message = ByteWriter()
        MachineMessage.encodeHead(
            range: range.id, boundaryVersion: range.boundaryVersion,
            key: [UInt8]([0x21]).span.bytes, into: &message)
        host.receive(.leadership, update.array.span.bytes, from: consensus, now: .zero)
        host.receive(kind, message.array.span.bytes, from: own, now: .zero)
        while host.turn(now: .zero, wallTime: .zero) {}
        var kinds: [MessageKind] = []
        for block in sendBuffer.blocks where block.address == leader {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, _ in kinds.append(kind) }
        }
        #expect(kinds == (kind.isForLeader ? [kind] : []))
    }
}
