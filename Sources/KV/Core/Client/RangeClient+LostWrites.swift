import Base

/// Detects a range that has lost batches which it had acknowledged to this client, as after a power
/// failure without fsync. The lane is then ahead of the range, and can never continue.
///
/// ```
///   a replica's node restarts -> empty batch 8 ----------------> range
///                                gap, next is 5 <---------------   may be an old response
///                                probe, number 2^63 + 8 ------->
///                                gap, next is 5 <---------------   5 to 7 are lost
/// ```
/// The first response proves nothing: it may date from before batches 5 to 7 were applied, and have
/// been delayed. A probe is an empty batch whose number every range rejects. It is sent after their
/// acknowledgements, so it follows them in the log.
extension RangeClient {
    /// A probe's number is this plus the lane's oldest number in flight. No lane gets that far.
    package static var probeBase: UInt64 { 1 << 63 }

    /// Sends an empty batch through each used lane whose range may have lost writes on `node`.
    /// Otherwise an idle worker would keep cursors and routes that are ahead of the range.
    package func checkLanes(afterRestartOf node: NodeID, now: Instant) {
        guard !isFenced, !relaxedStores.isEmpty else { return }
        for route in routes.joined() where route.nextNumber > 1 && route.waiting.isEmpty {
            let range = route.descriptor
            guard relaxedStores.contains(range.id.store), range.hasReplica(on: node) else {
                continue
            }
            _ = openBatch(of: route, now: now)
            markDirty(route)
        }
    }

    @inline(never)
    func sendProbe(
        of route: ClientRoute, to leader: WorkerAddress, _ sendBuffer: SendBuffer, _ now: Instant
    ) {
        route.mustProbe = false
        guard let oldest = route.inFlight.first else { return }
        let probe = CommandBatch()
        probe.start(at: now)
        probe.seal(
            number: Self.probeBase + oldest.number, lane: lane, descriptor: route.descriptor,
            now: now)
        send(probe, of: route, to: leader, sendBuffer)
    }

    /// Handles a response that belongs to no batch in flight, and so may answer a probe.
    @inline(never)
    func receiveUnmatched(_ response: ProposalResponse) {
        guard response.epoch == epoch, response.status == .gap, response.number > Self.probeBase,
            response.nextNumber < response.number - Self.probeBase
        else { return }
        CoverageMark.laneAheadOfRange.reach()
        rangeWithLostWrites = response.range
    }
}
