import Base
import Cluster
import KV
import RangeSimulation
import Testing

/// The guarantees of `RangeClient`, one scenario each: limits, timeouts, ordering and messages.
struct RangeClientTests {
    static let here = WorkerAddress(node: NodeID(7), worker: WorkerIndex(0))

    /// A client without hosts. Its requests get a response only when a test supplies one.
    final class IsolatedClient {
        let client: RangeClient
        let sendBuffer = SendBuffer()
        let completions = CompletionList()
        var now = Instant(nanoseconds: 1_000_000_000)
        /// The destination of the last proposal.
        var receiver = here

        init(map: RangeMap? = nil) {
            let list = RangeMap.initialRanges(
                store: .inbox, count: 1, node: NodeID(7), workers: 1)
            client = RangeClient(
                address: here, epoch: LivenessEpoch(1), map: map ?? RangeMap(list), seed: 3)
        }

        func propose(_ token: UInt64, size: Int = 8) -> ProposalRefusal? {
            client.propose(.inbox, key: [1, 2], token: token, now: now) { writer in
                writer.append([UInt8](repeating: 1, count: size))
            }
        }

        /// The numbers of the proposals sent since the last call.
        func sent() -> [UInt64] {
            var numbers: [UInt64] = []
            client.flush(sendBuffer, now: now)
            for block in sendBuffer.blocks {
                _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                    var reader = ByteReader(body)
                    guard kind == .proposal,
                        let head = try? CommandEnvelope(body, reader: &reader)
                    else { return }
                    numbers.append(head.number)
                    receiver = block.address
                }
                block.bytes.removeAll()
            }
            return numbers
        }

        /// The ranges that were sent queries since the last call.
        func asked() -> [RangeID] {
            var ranges: [RangeID] = []
            client.flush(sendBuffer, now: now)
            for block in sendBuffer.blocks {
                _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                    var reader = ByteReader(body)
                    guard kind == .query, let head = try? Query(body, reader: &reader) else {
                        return
                    }
                    ranges.append(head.range)
                }
                block.bytes.removeAll()
            }
            return ranges.sorted { $0.number < $1.number }
        }

        func learn(_ ranges: [RangeDescriptor]) {
            var writer = ByteWriter()
            RangeMapMessage.encode(ranges, into: &writer)
            writer.withSpan { update in
                client.receive(
                    .rangeMap, update, from: here, now: now, completions: completions)
            }
        }

        func respond(
            _ number: UInt64, _ status: ProposalStatus, results: Int = 1,
            hint: WorkerAddress? = nil, next: UInt64? = nil,
            from sender: WorkerAddress = here
        ) {
            let envelope = CommandEnvelope(
                range: RangeID(store: .inbox, number: 1), boundaryVersion: 1,
                lane: LaneID(
                    node: NodeID(7), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
                number: number, time: .zero, count: results)
            var writer = ByteWriter()
            ProposalResponse(status, to: envelope, nextNumber: next ?? number + 1)
                .encode(into: &writer)
            if status == .applied {
                writer.append(bigEndian: UInt32(results))
                for _ in 0..<results { writer.append(lengthPrefixed32: [UInt8(9)].span.bytes) }
            }
            if status == .notLeader {
                writer.append(hint == nil ? 0 : 1)
                if let hint { writer.append(address: hint) }
            }
            writer.withSpan { body in
                client.receive(
                    .proposalResponse, body, from: sender, now: now, completions: completions)
            }
        }

        func serveQuery(_ request: UInt64, to range: RangeID) {
            let query = Query(
                range: range, boundaryVersion: 1, epoch: LivenessEpoch(1), request: request)
            var writer = ByteWriter()
            QueryResponse(.answered, to: query).encode(into: &writer)
            writer.withSpan {
                client.receive(.queryResponse, $0, from: here, now: now, completions: completions)
            }
        }

        func tick() { client.tick(now: now, completions: completions) }

        /// Sends a proposal, lets it time out without a response, and expects it to be resent to
        /// another node.
        func proposeUntilRetry() {
            #expect(propose(1) == nil)
            #expect(sent() == [1])
            now = client.nextDeadline
            tick()
            #expect(sent() == [1])
        }

        func taken() -> [String] {
            var list: [String] = []
            completions.forEach { completion, _ in
                list.append("\(completion.token) \(completion.status)")
            }
            completions.removeAll()
            return list
        }
    }

    @Test("commands of one turn are sent in one batch, and each completes with its own token")
    func oneBatch() {
        let isolated = IsolatedClient()
        for token in 1...3 as ClosedRange<UInt64> { #expect(isolated.propose(token) == nil) }
        #expect(isolated.sent() == [1])
        isolated.respond(1, .applied, results: 3)
        #expect(isolated.taken() == ["1 done", "2 done", "3 done"])
        isolated.now = isolated.client.nextDeadline
        isolated.tick()
        #expect(isolated.client.nextDeadline == .distantFuture)
    }

    @Test("at most sixteen batches are in flight, and the next waits for the oldest to complete")
    func window() {
        let isolated = IsolatedClient()
        var sent: [UInt64] = []
        for token in 1...20 as ClosedRange<UInt64> {
            #expect(isolated.propose(token) == nil)
            sent += isolated.sent()
        }
        #expect(sent == Array(1...16))
        isolated.respond(2, .applied)
        #expect(isolated.sent() == [])
        isolated.respond(1, .applied)
        // The commands that were waiting have been merged into one batch.
        #expect(isolated.sent() == [17])
        #expect(isolated.taken() == ["2 done", "1 done"])
    }

    @Test(
        "a lane pauses after a rejection and resumes from its oldest batch",
        arguments: [ProposalStatus.busy, .gap, .notLeader])
    func stops(status: ProposalStatus) {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        #expect(isolated.propose(2) == nil)
        #expect(isolated.sent() == [2])
        isolated.respond(1, status)
        #expect(isolated.propose(3) == nil)
        #expect(isolated.sent() == [], "3 must not overtake 1")
        #expect(isolated.client.nextDeadline < isolated.now + .milliseconds(10))
        isolated.now = isolated.now + .milliseconds(10)
        isolated.tick()
        #expect(isolated.sent() == [1, 2])
        isolated.respond(1, .applied)
        #expect(isolated.sent() == [3])
        #expect(isolated.taken() == ["1 done"])
    }

    @Test("a proposal without a response is retried with increasing backoff")
    func repeats() {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        var gaps: [Duration] = []
        for _ in 0..<14 {
            let deadline = isolated.client.nextDeadline
            gaps.append(deadline - isolated.now)
            isolated.now = deadline
            isolated.tick()
            #expect(isolated.sent() == [1])
        }
        for gap in gaps[...3] { #expect(gap >= .milliseconds(375) && gap <= .milliseconds(625)) }
        for gap in gaps { #expect(gap <= .milliseconds(6250)) }
        #expect(gaps[13] >= .milliseconds(3750))
        isolated.respond(1, .applied)
        isolated.respond(1, .applied)
        #expect(isolated.taken() == ["1 done"])
    }

    @Test("the retry timeout grows with the number of bytes in flight")
    func largeCommand() {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1, size: 64 << 20) == nil)
        #expect(isolated.sent() == [1])
        let pause = isolated.client.nextDeadline - isolated.now
        #expect(pause >= .seconds(4) && pause <= .seconds(5))
    }

    /// Otherwise neither that entry nor any later one would reach the other voters.
    @Test("the largest command fits in a link block together with the entries sent before it")
    func largestCommand() {
        let entry = RangeLimits.commandBytesMax + RangeLimits.entryBytesMax
        let message = entry + Int(ConsensusOptions().messageBytesMax)
        #expect(message < LinkOptions().blockBytesMax)
    }

    @Test("a pending proposal is resent immediately when its target becomes leader")
    func guessedLeader() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(8), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8), NodeID(9)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        // Node 8 does not respond, so the client tries node 9. Node 9 is not yet leader and does
        // not respond either.
        isolated.proposeUntilRetry()
        range.leader = WorkerAddress(node: NodeID(9), worker: WorkerIndex(0))
        range.leaderTerm += 1
        for _ in 0..<2 { isolated.learn([range]) }
        #expect(isolated.sent() == [1])
        #expect(isolated.sent() == [], "once for each leader")
    }

    @Test("a wrong leader hint does not stop the client from trying the other replicas")
    func wrongHints() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(8), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8), NodeID(9)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        let dead = WorkerAddress(node: NodeID(8), worker: WorkerIndex(0))
        #expect(isolated.propose(1) == nil)
        var asked: [UInt64] = []
        for _ in 0..<12 where isolated.receiver != Self.here || asked.isEmpty {
            if !isolated.sent().isEmpty {
                asked.append(isolated.receiver.node.rawValue)
                // Node 9 believes that the dead node is the leader. The real leader is node 7.
                if isolated.receiver.node == NodeID(9) {
                    isolated.respond(1, .notLeader, hint: dead, from: isolated.receiver)
                }
            }
            isolated.now = isolated.client.nextDeadline
            isolated.tick()
        }
        #expect(asked.contains(7), "asked \(asked)")
    }

    @Test("one-way messages go to the node that responded as leader, not to a later guess")
    func guessEnds() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(7), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        // Node 7 is slow, so the client tries node 8.
        isolated.proposeUntilRetry()
        isolated.respond(1, .applied)
        let key: [UInt8] = [1, 2]
        #expect(
            isolated.client.send(
                .groupCredit, .inbox, key: key.span.bytes, sendBuffer: isolated.sendBuffer
            ) {
                $0.append(UInt8(0))
            })
        let receivers = isolated.sendBuffer.blocks.filter { $0.bytes.count > 0 }.map(\.address)
        #expect(receivers == [Self.here])
    }

    @Test("the leader that applied the latest batch stays known after a late response or a split")
    func confirmedLeader() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(7), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        let other = WorkerAddress(node: NodeID(8), worker: WorkerIndex(0))
        func leader(after time: Instant) -> WorkerAddress? {
            isolated.client.leader(of: range.id, confirmedAfter: time)
        }
        let start = isolated.now
        isolated.proposeUntilRetry()
        #expect(leader(after: .zero) == nil)
        #expect(isolated.propose(2) == nil)
        #expect(isolated.sent() == [2])
        isolated.respond(2, .applied, from: other)
        isolated.respond(1, .applied)
        #expect(leader(after: start) == other)
        #expect(leader(after: isolated.now) == nil)

        var halves = RangeMap.initialRanges(store: .inbox, count: 2, node: NodeID(7), workers: 1)
        for index in halves.indices { halves[index].boundaryVersion += 1 }
        isolated.learn(halves)
        #expect(leader(after: start) == other)
        #expect(isolated.client.leader(of: halves[1].id, confirmedAfter: .zero) == nil)
    }

    @Test("proposals in flight to another node are resent to a leader that responds to a query")
    func leaderFoundByQuery() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(8), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8), NodeID(9)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        isolated.proposeUntilRetry()
        #expect(
            isolated.client.query(.inbox, key: [1], token: 4, now: isolated.now) { $0.append(1) }
                == nil
        )
        #expect(isolated.sent() == [])
        isolated.serveQuery(0, to: range.id)
        #expect(isolated.taken() == ["4 done"])
        #expect(isolated.sent() == [1])
        #expect(isolated.receiver == Self.here)
    }

    @Test("the client abandons a silent leader even if the local replica responds to queries")
    func ownReplicaResponses() {
        var range = RangeMap.initialRanges(store: .dist, count: 1, node: NodeID(8), workers: 1)[0]
        range.voters = [NodeID(8), NodeID(9), NodeID(7)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        isolated.learn([range])
        let client = isolated.client
        #expect(
            client.propose(.dist, key: [1], token: 1, now: isolated.now) { $0.append(1) } == nil)
        #expect(isolated.sent() == [1])
        isolated.now = client.nextDeadline + RangeLimits.retryAfter
        #expect(client.query(.dist, key: [1], token: 4, now: isolated.now) { $0.append(1) } == nil)
        isolated.serveQuery(0, to: range.id)
        #expect(isolated.taken() == ["4 done"])
        isolated.tick()
        #expect(isolated.sent() == [1])
        #expect(isolated.receiver.node == NodeID(9))
    }

    @Test("proposals in flight follow a range that was split and moved to other nodes")
    func cutAndMoved() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(8), workers: 1)[0]
        let isolated = IsolatedClient(map: RangeMap([range]))
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        range.bounds = KeyBounds(start: [], end: [9])
        range.boundaryVersion += 1
        range.voters = [NodeID(9)]
        range.configurationVersion += 2
        range.leader = WorkerAddress(node: NodeID(9), worker: WorkerIndex(0))
        range.leaderTerm += 1
        isolated.learn([range])
        #expect(isolated.sent() == [1])
        #expect(isolated.receiver == range.leader)
        // The batch still carries the boundary version under which it was numbered.
        isolated.respond(1, .applied, from: isolated.receiver)
        #expect(isolated.taken() == ["1 done"])
    }

    @Test(
        "on timeout an unsent command is unavailable; a sent one is unknown and stays in its lane")
    func timeLimits() {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        isolated.respond(1, .busy)
        #expect(isolated.propose(2) == nil)
        #expect(isolated.sent() == [])
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax
        isolated.tick()
        #expect(isolated.taken() == ["2 unavailable"])
        isolated.now = isolated.now + RangeLimits.outcomeTimeMax
        isolated.tick()
        #expect(isolated.taken() == ["1 unknown"])
        // The lane still needs the response, because no batch may overtake number 1.
        #expect(isolated.propose(3) == nil)
        #expect(isolated.sent() == [1])
        isolated.respond(1, .applied)
        #expect(isolated.taken() == [])
        #expect(isolated.sent() == [2])
        isolated.respond(2, .applied)
        #expect(isolated.taken() == ["3 done"])
    }

    @Test("each waiting command has its own timeout")
    func ownTime() {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        // The lane sends no new batch after a rejected one.
        isolated.respond(1, .busy)
        #expect(isolated.propose(2) == nil)
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax / 2
        #expect(isolated.propose(3) == nil)
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax / 2
        isolated.tick()
        #expect(isolated.taken() == ["2 unavailable"])
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax / 2
        isolated.tick()
        #expect(isolated.taken() == ["3 unavailable"])
    }

    @Test("a command without a timeout keeps its place while its neighbours time out")
    func withoutTimeout() {
        final class EvenTokens: CommandSplitter {
            func cut(_: RawSpan, of: StoreKind, token: UInt64?, into: [KeyBounds])
                -> [SplitCommand]?
            { nil }
            func timeout(of token: UInt64) -> CommandTimeout { token % 2 == 0 ? .never : .own }
        }
        let isolated = IsolatedClient()
        let splitter = EvenTokens()
        defer { withExtendedLifetime(splitter) {} }
        isolated.client.splitter = splitter
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        isolated.respond(1, .busy)
        for token in [3, 4, 5] as [UInt64] { #expect(isolated.propose(token) == nil) }
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax
        isolated.tick()
        #expect(isolated.taken() == ["3 unavailable", "5 unavailable"])
        #expect(isolated.client.nextDeadline > isolated.now)
        for token in [6, 7] as [UInt64] { #expect(isolated.propose(token) == nil) }
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax
        isolated.tick()
        #expect(isolated.taken() == ["7 unavailable"])
        #expect(isolated.sent() == [1])
        isolated.respond(1, .applied)
        #expect(isolated.sent() == [2, 3])
        isolated.respond(2, .applied)
        isolated.respond(3, .applied)
        #expect(isolated.taken() == ["1 done", "4 done", "6 done"])
    }

    @Test("publishes time out together with an earlier one, and other commands do not")
    func sharedTimeout() {
        final class EvenTokens: CommandSplitter {
            func cut(_: RawSpan, of: StoreKind, token: UInt64?, into: [KeyBounds])
                -> [SplitCommand]?
            { nil }
            func timeout(of token: UInt64) -> CommandTimeout { token % 2 == 0 ? .shared : .own }
        }
        let isolated = IsolatedClient()
        let splitter = EvenTokens()
        defer { withExtendedLifetime(splitter) {} }
        isolated.client.splitter = splitter
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        isolated.respond(1, .busy)
        #expect(isolated.propose(2) == nil)
        isolated.now = isolated.now + RangeLimits.unproposedTimeMax / 2
        for token in [3, 4] as [UInt64] { #expect(isolated.propose(token) == nil) }
        for expired in [["2 unavailable", "4 unavailable"], ["3 unavailable"]] {
            isolated.now = isolated.now + RangeLimits.unproposedTimeMax / 2
            isolated.tick()
            #expect(isolated.taken() == expired)
        }
    }

    @Test("the queue for a range is limited in commands and in bytes")
    func bounds() {
        let isolated = IsolatedClient()
        for token in 1...UInt64(RangeLimits.waitingCommandsMax) {
            if isolated.propose(token) != nil { Issue.record("refused at \(token)") }
        }
        #expect(isolated.propose(0) == .tooManyWaiting)
        _ = isolated.sent()
        // Sixteen full batches have moved into the in-flight window.
        #expect(isolated.propose(0) == nil)

        let large = IsolatedClient()
        #expect(large.propose(1, size: RangeLimits.waitingBytesMax) == nil)
        #expect(large.propose(2) == .tooManyWaiting)
        #expect(large.sent() == [1])
        #expect(large.propose(3) == nil)
        #expect(large.sent() == [2])
    }

    @Test("a key that has no range or is too long is rejected immediately")
    func refusals() {
        let lost = IsolatedClient(map: RangeMap())
        #expect(lost.propose(1) == .noRange)
        #expect(lost.client.query(.inbox, key: [1], token: 1, now: lost.now) { _ in } == .noRange)
        let key = [UInt8](repeating: 1, count: RangeLimits.keyBytesMax + 1)
        let isolated = IsolatedClient()
        #expect(
            isolated.client.propose(.inbox, key: key, token: 1, now: isolated.now) { _ in }
                == .tooLarge)
    }

    @Test("fencing the epoch completes all pending commands and rejects new ones")
    func fenced() {
        let isolated = IsolatedClient()
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        #expect(isolated.propose(2) == nil)
        isolated.respond(1, .fenced)
        #expect(isolated.taken() == ["1 unknown", "2 unavailable"])
        #expect(isolated.client.isFenced && isolated.propose(3) == .fenced)
        #expect(isolated.sent() == [])
        isolated.now = isolated.client.nextDeadline
        isolated.tick()
        #expect(isolated.client.nextDeadline == .distantFuture)
    }

    @Test("a query without a response times out, and a late response is ignored")
    func unanswered() {
        let isolated = IsolatedClient()
        #expect(
            isolated.client.query(.inbox, key: [1], token: 4, now: isolated.now) { $0.append(1) }
                == nil
        )
        _ = isolated.sent()
        let start = isolated.now
        for _ in 0..<20 where isolated.completions.isEmpty {
            isolated.now = isolated.client.nextDeadline
            isolated.tick()
            _ = isolated.sent()
        }
        #expect(isolated.taken() == ["4 unavailable"])
        #expect(isolated.now - start >= RangeLimits.queryTimeMax)
        var writer = ByteWriter()
        QueryResponse(
            .answered,
            to: Query(
                range: RangeID(store: .inbox, number: 1), boundaryVersion: 1,
                epoch: LivenessEpoch(1), request: 0)
        ).encode(into: &writer)
        writer.withSpan {
            isolated.client.receive(
                .queryResponse, $0, from: Self.here, now: isolated.now,
                completions: isolated.completions)
        }
        #expect(isolated.taken() == [])
    }

    @Test("a query in flight during a split is resent to both halves")
    func cutInFlight() {
        var range = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(7), workers: 1)[0]
        range.voters = [NodeID(7), NodeID(8)]
        let isolated = IsolatedClient(map: RangeMap([range]))
        let refusal = isolated.client.queryOverlapping(
            .inbox, .all, token: 4, now: isolated.now, { $0.append(1) })
        #expect(refusal == nil)
        #expect(isolated.asked() == [range.id])
        var upper = range
        upper.id = RangeID(store: .inbox, number: 2)
        (range.bounds, upper.bounds) = (
            KeyBounds(start: [], end: [9]), KeyBounds(start: [9], end: nil)
        )
        (range.boundaryVersion, upper.boundaryVersion) = (2, 2)
        isolated.learn([range, upper])
        // The leader dies before it responds.
        range.leader = WorkerAddress(node: NodeID(8), worker: WorkerIndex(0))
        range.leaderTerm += 1
        isolated.learn([range])
        #expect(isolated.asked() == [range.id, upper.id])
    }

    @Test("the gap that half a split leaves in the map is tolerated for a limited time")
    func gapInMap() {
        let isolated = IsolatedClient()
        func isTolerated() -> Bool {
            isolated.client.hasOnlyRecentGaps(in: .inbox, at: isolated.now)
        }
        var lower = isolated.client.map[.inbox][0]
        lower.boundaryVersion = 2
        var upper = lower
        upper.id = RangeID(store: .inbox, number: 2)
        lower.bounds = KeyBounds(start: [], end: [9])
        upper.bounds = KeyBounds(start: [9], end: nil)
        isolated.learn([lower])
        #expect(isTolerated())
        isolated.now = isolated.now + RangeLimits.mapGapTimeMax
        lower.leaderTerm += 1
        isolated.learn([lower])
        #expect(!isTolerated())
        isolated.learn([upper])
        upper.boundaryVersion = 3
        upper.bounds = KeyBounds(start: [9], end: [20])
        isolated.learn([upper])
        #expect(isTolerated(), "the next split has its own time")
        #expect(!isolated.client.hasOnlyRecentGaps(in: .retain, at: isolated.now))
    }

    @Test("a probe tells lost writes from a delayed rejection", arguments: [false, true])
    func lostWrites(isLost: Bool) {
        let isolated = IsolatedClient()
        for number in 1...2 as ClosedRange<UInt64> {
            #expect(isolated.propose(number) == nil)
            #expect(isolated.sent() == [number])
        }
        isolated.respond(1, .applied)
        isolated.respond(2, .gap, next: 1)
        #expect(isolated.client.rangeWithLostWrites == nil)
        isolated.now = isolated.now + .milliseconds(10)
        isolated.tick()
        let probe = RangeClient.probeBase + 2
        #expect(isolated.sent() == [probe, 2])
        isolated.respond(probe, .gap, next: isLost ? 1 : 2)
        #expect((isolated.client.rangeWithLostWrites != nil) == isLost)
    }

    @Test("an idle lane is checked only after the restart of a replica without fsync")
    func idleLane() {
        let isolated = IsolatedClient()
        func sent(afterRestartOf node: UInt64) -> [UInt64] {
            isolated.client.checkLanes(afterRestartOf: NodeID(node), now: isolated.now)
            return isolated.sent()
        }
        #expect(isolated.propose(1) == nil)
        #expect(isolated.sent() == [1])
        isolated.respond(1, .applied)
        #expect(sent(afterRestartOf: 7) == [])
        isolated.client.relaxedStores = [.inbox]
        #expect(sent(afterRestartOf: 8) == [])
        #expect(sent(afterRestartOf: 7) == [2])
        isolated.respond(2, .applied, results: 0)
        #expect(isolated.taken() == ["1 done"])
        #expect(isolated.client.rangesWithPendingCommands.isEmpty)
    }

    @Test("random responses never crash a client", arguments: 1...4 as ClosedRange<UInt64>)
    func randomResponses(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let isolated = IsolatedClient()
        for token in 0..<3000 as Range<UInt64> {
            _ = isolated.propose(token)
            _ = isolated.client.query(.inbox, key: [1], token: token, now: isolated.now) { _ in }
            _ = isolated.sent()
            var frame = ByteWriter()
            let kind: MessageKind = [.proposalResponse, .queryResponse, .rangeMap][random.below(3)]
            frame.append([1, UInt8(random.below(6)), 2])
            for value in [1, 1, 1, token, 1 + token] {
                frame.append(bigEndian: random.chance(percent: 5) ? random.next() : value)
            }
            for _ in 0..<random.below(12) { frame.append(UInt8(random.below(3))) }
            frame.withSpan {
                isolated.client.receive(
                    kind, $0, from: Self.here, now: isolated.now, completions: isolated.completions)
            }
            isolated.completions.removeAll()
            isolated.now = isolated.now + .milliseconds(Int64(random.below(100)))
            isolated.tick()
        }
    }

    @Test("timed work, messages and queries succeed across several hosts, also during splits")
    func wholeNet() {
        let net = RangeNet(workers: 2, ranges: 2, seed: 5)
        let client = net.workers[0].client
        let keys = (0..<12).map { net.key("acme", "c\($0)") }
        for (index, key) in keys.enumerated() {
            let at = net.wallTime.milliseconds + 50
            let refusal = client.propose(
                .inbox, key: key, token: UInt64(index), now: net.now
            ) { JournalMachine.append(key, 100 + UInt64(index), at: at, into: &$0) }
            #expect(refusal == nil)
        }
        #expect(net.run { net.stored.count == 12 }, "some timed work did not run")
        for worker in net.workers {
            for range in worker.host.ranges { _ = worker.host.splitInMiddle(range.id) }
        }
        // These messages are routed by the old map in the same turn as the split. They are
        // forwarded to the range that now owns the key.
        let sent = keys.filter { key in
            key.withRawSpan { key in
                client.send(.inboxCredit, .inbox, key: key, sendBuffer: net.workers[0].sendBuffer) {
                    $0.append(bigEndian: UInt64(0))
                }
            }
        }
        #expect(sent.count == 12)
        for _ in 0..<20 { net.turn() }
        #expect(net.workers.allSatisfy { $0.host.droppedMessages == 0 })
        #expect(net.workers.reduce(0) { $0 + $1.host.metrics.splits } == 2)
        _ = net.take(0)
        for (index, key) in keys.enumerated() {
            let refusal = client.query(.inbox, key: key, token: UInt64(index), now: net.now) {
                $0.append(2)
                $0.append(lengthPrefixed16: key)
            }
            #expect(refusal == nil)
        }
        #expect(net.run { net.workers[0].completions.count == 12 })
        for response in net.take(0) {
            #expect(response.bytes == [0, 0, 0, 0, 0, 0, 0, UInt8(100 + response.token)])
        }
    }
}
