import Base

/// Handles responses and rejections: completes commands and queries, or schedules their retry.
extension RangeClient {
    /// Handles a response or a range map update. Ignores message kinds that are not meant for a
    /// client.
    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress, now: Instant,
        completions: CompletionList
    ) {
        do throws(ByteShortage) {
            var reader = ByteReader(body)
            if kind == .proposalResponse {
                let response = try ProposalResponse(body, reader: &reader)
                try receive(response, from: sender, body, &reader, now, completions)
            } else if kind == .queryResponse {
                let response = try QueryResponse(body, reader: &reader)
                try receive(response, from: sender, body, &reader, now, completions)
            } else if kind == .rangeMap {
                let update = try RangeMapMessage.decode(body)
                recordHomes(update, on: sender)
                learn(update, now: now)
            }
        } catch {
            damagedFrames += 1
        }
    }

    private func receive(
        _ response: ProposalResponse, from sender: WorkerAddress, _ body: RawSpan,
        _ reader: inout ByteReader, _ now: Instant, _ completions: CompletionList
    ) throws(ByteShortage) {
        guard response.epoch == epoch, let route = routeByRange[response.range],
            let index = route.inFlight.firstIndex(where: {
                $0.number == response.number && $0.boundaryVersion == response.boundaryVersion
                    && $0.range == response.range
            })
        else { return receiveUnmatched(response) }
        route.heardAt = now
        switch response.status {
        case .applied:
            route.recordApplied(route.inFlight[index], by: sender)
            try complete(route.inFlight[index], body, &reader, completions)
            progressed(route, index, now)
        case .staleBoundary:
            learn(try RangeDescriptor.decodeList(body, reader: &reader), now: now)
            let isCurrent = response.boundaryVersion == route.descriptor.boundaryVersion
            if isCurrent, response.nextNumber > 0, let tiles = newerTiles(of: route) {
                let successors = route.cut(into: tiles, next: response.nextNumber, by: splitter)
                replace([route], with: successors, in: response.range.store)
            } else {
                refused(route, now)
            }
        case .notLeader:
            route.follow(hint: try reader.readHint(body), from: sender)
            refused(route, now)
        case .gap:
            if response.nextNumber < route.inFlight[0].number { route.mustProbe = true }
            refused(route, now)
        case .busy:
            refused(route, now)
        case .fenced:
            fence(completions)
        }
    }

    /// Adds the results of a batch to `completions`, with one copy for all of its commands.
    private func complete(
        _ batch: CommandBatch, _ body: RawSpan, _ reader: inout ByteReader,
        _ completions: CompletionList
    ) throws(ByteShortage) {
        guard Int(try reader.readUInt32(body)) == batch.tokens.count else { throw ByteShortage() }
        if batch.isAbandoned { return }
        var check = reader
        for _ in 0..<batch.tokens.count { _ = try check.takeLengthPrefixed32(body) }
        let shift = completions.take(body.extracting(reader.offset..<check.end)) - reader.offset
        for token in batch.tokens {
            let result = try reader.takeLengthPrefixed32(body)
            completions.append(
                token: token, .done,
                bytes: ByteRange(offset: Int(result.offset) + shift, count: Int(result.count)))
        }
    }

    private func progressed(_ route: ClientRoute, _ index: Int, _ now: Instant) {
        if route.offeredNumber != 0 { completeOffer(route.inFlight[index].number, of: route) }
        recycle(route.inFlight.remove(at: index))
        route.attempts = 0
        route.refusals = 0
        route.isStopped = false
        if route.inFlight.isEmpty {
            route.retryAt = .distantFuture
            follow(route)
        } else if index == 0 {
            awaitResponse(of: route, attempts: 0, now)
        }
        if !route.waiting.isEmpty, !route.hold.isHeld { markDirty(route) }
    }

    /// Pauses the lane and schedules a retry soon, starting from its oldest number.
    func refused(_ route: ClientRoute, _ now: Instant) {
        route.isStopped = true
        retry(route, by: min(route.retryAt, now + backoff(route.refusals, refused: true)))
        route.refusals += 1
        route.attempts = 0
    }

    /// Fails all pending commands. Those in flight may have been applied; those waiting were not.
    private func fence(_ completions: CompletionList) {
        isFenced = true
        for store in routes {
            for route in store {
                for batch in route.inFlight where !batch.isAbandoned {
                    for token in batch.tokens { completions.append(token: token, .unknown) }
                }
                for batch in route.waiting {
                    for token in batch.tokens { completions.append(token: token, .unavailable) }
                }
                route.inFlight = []
                route.waiting = []
                route.waitingCommands = 0
                route.waitingBytes = 0
                route.retryAt = .distantFuture
            }
        }
    }

    private func receive(
        _ response: QueryResponse, from sender: WorkerAddress, _ body: RawSpan,
        _ reader: inout ByteReader, _ now: Instant, _ completions: CompletionList
    ) throws(ByteShortage) {
        let request = response.query.request
        guard response.query.epoch == epoch, queries.query(request) != nil else { return }
        let route = routeByRange[response.query.range]
        // The local replica responds regardless of which node leads and whether that node is alive.
        let isOwnReplica = sender == homes[response.query.range]
        if !isOwnReplica || sender == route?.descriptor.leader { route?.heardAt = now }
        switch response.status {
        case .answered:
            if let route, !isOwnReplica, route.confirmLeader(sender) {
                // The batches in flight may have been sent to a node that will never respond.
                route.mustResend = !route.inFlight.isEmpty
                markDirty(route)
            }
            if queriesLeadersForRoutes { grantors.recordResponse(of: response.query.range, sender) }
            guard let closed = queries.remove(request) else { return }
            let rest = body.extracting(reader.offset..<reader.end)
            let start = completions.take(rest)
            completions.append(
                token: closed.query.token, .done,
                bytes: ByteRange(offset: start, count: rest.byteCount),
                outstanding: closed.outstanding)
        case .staleBoundary:
            learn(try RangeDescriptor.decodeList(body, reader: &reader), now: now)
            scheduleQueryRetry(request, now)
        case .notLeader:
            grantors.forget(sender, of: response.query.range)
            route?.follow(hint: try reader.readHint(body), from: sender)
            scheduleQueryRetry(request, now)
        case .busy:
            scheduleQueryRetry(request, now)
        }
    }
}
