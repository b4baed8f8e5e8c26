import Base
import KV
import MQTT
import Retain

/// Spares a SUBSCRIBE with many exact filters a replay and a query for each of them.
///
/// A probe follows the SUBACK, so a message that it does not find is delivered live.
extension RetainedReplayer {
    /// Probes each range that has enough of the filters, or reads it if it is on this worker.
    /// Returns the ascending positions of the filters that the caller must replay itself.
    func probe(
        _ entries: [SubscribeTask.Entry], _ holder: SubscribeTask, _ session: SessionHandle
    ) -> [Int] {
        let tenant = services.tenants.name(of: session.pointee.tenant)
        var groups: [(range: RangeID, positions: [Int])] = []
        var others: [Int] = []
        var key = ByteWriter()
        for position in entries.indices {
            let filter = entries[position].filter
            key.removeAll()
            RetainKeys.append(tenant: tenant, topic: filter, into: &key)
            guard ReplayTask.namesOneTopic(filter),
                let range = key.withSpan({ client.map.range(.retain, at: $0) })
            else {
                others.append(position)
                continue
            }
            if let known = groups.firstIndex(where: { $0.range == range }) {
                groups[known].positions.append(position)
            } else {
                groups.append((range, [position]))
            }
        }
        for (range, positions) in groups {
            let probe = ReplayProbe(
                holder, entries, positions: positions, now: services.messageTime)
            others += search(range, for: probe, session)
        }
        return others.sorted()
    }

    /// Returns the positions that the caller must replay itself.
    private func search(_ range: RangeID, for probe: ReplayProbe, _ session: SessionHandle) -> [Int]
    {
        guard probe.positions.count >= ReplayProbe.topicsMin,
            let bounds = client.map.descriptor(range)?.bounds
        else { return probe.positions }
        guard let home = host.home(of: .retain, at: bounds.start), home.bounds == bounds,
            let machine = home.machine as? RetainMachine
        else { return send(probe, to: bounds, session) ? [] : probe.positions }
        let tenant = services.tenants.name(of: session.pointee.tenant)
        let candidates = probe.positions.filter {
            machine.mayHold(topic: probe.entries[$0].filter, of: tenant)
        }
        reportEmpty(probe, except: candidates[...], session)
        return candidates
    }

    private func send(_ probe: ReplayProbe, to bounds: KeyBounds, _ session: SessionHandle) -> Bool
    {
        let tenant = session.pointee.tenant
        var query = ByteWriter()
        RetainProbe.begin(tenant: services.tenants.name(of: tenant), into: &query)
        for position in probe.positions {
            query.append(lengthPrefixed16: probe.entries[position].filter)
        }
        guard query.count <= ReplayProbe.bytesMax, pageQueries.hasRoom(tenant) else {
            return false
        }
        var charge = pageQueries.charge(1 + query.count / ReplayProbe.bytesPerQuery, to: tenant)
        let isSent = services.sendQuery(.retain, bounds.start, query.array) { [self] in
            pageQueries.release(&charge)
            probed(probe, rangeEnd: bounds.end, $0, $1)
        }
        guard isSent else {
            pageQueries.release(&charge)
            return false
        }
        probe.holder.replaying += 1
        services.replays.start(probe, session)
        return true
    }

    private func probed(
        _ probe: ReplayProbe, rangeEnd: [UInt8]?, _ completion: Completion, _ result: RawSpan
    ) {
        guard let session = services.find(probe.holder.session), session.pointee.phase == .live,
            services.replays.finish(probe, session)
        else { return }
        if completion.status == .done {
            let candidates = RetainProbe.candidates(
                among: probe.positions, rangeEnd: rangeEnd, in: result)
            reportEmpty(probe, except: candidates[...], session)
            for task in replays(of: probe, at: candidates, session)
            where session.pointee.phase == .live {
                requestNextPage(task, session)
            }
        } else {
            for task in replays(of: probe, at: probe.positions, session) {
                replayFailed(task, session)
            }
        }
        replaySettled(probe.holder, session)
    }

    private func reportEmpty(
        _ probe: ReplayProbe, except candidates: consuming ArraySlice<Int>, _ session: SessionHandle
    ) {
        for position in probe.positions {
            if candidates.first == position {
                candidates.removeFirst()
            } else {
                let qos = probe.entries[position].grantedQoS
                reportMatches(0, of: probe.entries[position].filter, qos, session)
            }
        }
    }

    /// Turns the session's probes into replays, so that these can be cancelled or stored. The
    /// caller continues them. Responses to the probes are then ignored.
    func abandonProbes(_ session: SessionHandle) -> [ReplayTask] {
        services.replays.takeProbes(session).flatMap { probe in
            probe.holder.replaying -= 1
            return replays(of: probe, at: probe.positions, session)
        }
    }

    private func replays(of probe: ReplayProbe, at positions: [Int], _ session: SessionHandle)
        -> [ReplayTask]
    {
        lastOccurrences(positions, in: probe.entries).map {
            addReplay(probe.entries[$0], probe.holder, since: probe.startedAt, session)
        }
    }
}
