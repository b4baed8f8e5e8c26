import Base

/// Carries out the decisions of `SlowQueries`.
extension RangeHost {
    @inline(never)
    func isRepeat(_ query: Query, from sender: WorkerAddress) -> Bool {
        responses.slow.isRepeat(SlowQueries.ID(query: query, sender: sender), now: now) {
            mailInTransit(to: responses.slow.destination(of: sender))
        }
    }

    /// Call it when a machine has requested room or a read for a query, before `processOutput`.
    @inline(never)
    func recordSlow(_ id: SlowQueries.ID, _ encoded: RawSpan, _ ticket: QueryTicket) {
        let bytes = exchange(&output.requestedBytes, with: 0)
        guard bytes > 0, output.responseRoom == .later else {
            return responses.slow.recordRead(id, bytes: bytes, now: now)
        }
        _ = responses.tickets.remove(ticket)
        responses.slow.wait(id, bytes: encoded.array, now: now)
    }

    @inline(__always)
    func recordResponse(to ticket: TicketTable.Ticket, bytes: Int) {
        guard bytes > ResponseRoom.smallBytesMax || !responses.slow.isEmpty else { return }
        responses.slow.recordResponse(
            SlowQueries.ID(query: ticket.query, sender: ticket.address), bytes: bytes, now: now)
    }

    /// A quorum has confirmed the leader since these queries arrived, so any later state is current
    /// enough for them.
    @inline(never)
    func serveWaitingQueries() {
        for destination in responses.slow.destinations {
            responses.slow.recordMail(mailInTransit(to: destination), to: destination)
        }
        while let (waiting, room) = responses.slow.next(now: now) {
            let id = waiting.id
            guard let replica = replicaByID[id.query.range], !replica.isFrozen else {
                refuse(id.query, .busy, to: id.sender)
                continue
            }
            waiting.bytes.withRawSpan { ask($0, from: id.sender, replica, room: room) }
        }
    }

    private func mailInTransit(to destination: WorkerAddress) -> Int {
        let buffered = sendBuffer.blocks.reduce(0) {
            $0 + (responses.slow.destination(of: $1.address) == destination ? $1.bytes.count : 0)
        }
        let offered = sendBuffer.offers.byteCount(of: .response, for: destination.node)
        return buffered + offered + (destination == address ? 0 : unhandledMail?(destination) ?? 0)
    }
}
