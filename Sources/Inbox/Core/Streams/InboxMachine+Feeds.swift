import Base
import RangeAPI
import MQTT

/// Keeps the positions of the persistent sessions and sinks that read streams. A session's owner
/// reads a page, and queues it with the same command that moves the cursor.
extension InboxMachine {
    func feed(_ command: FeedCommand, _ position: ApplyPosition, _ output: MachineOutput) {
        guard position.version.hasStreams else { return output.result.append(status: .malformed) }
        guard let index = owned(command.session, command.ownerEpoch, output) else { return }
        let filter = command.replay.subscription.filter
        let old = extras(index).replays.first { $0.subscription.filter == filter }
        var new = command.replay
        switch command.action {
        case .open:
            guard old != nil || extras(index).replays.count < StreamLimits.replaysMax else {
                return output.result.append(status: .quotaExceeded)
            }
            if let old, old.cursor.layout == new.cursor.layout { new.cursor = old.cursor }
            setReplay(new, of: index, filter, output)
        case .close: setReplay(nil, of: index, filter, output)
        case .advance(let expected, let insert):
            guard let old else { return output.result.append(status: .noSession) }
            let onlyMoves = insert.isEmpty && position.version.movesCursorsAlone
            let isQueued =
                old.cursor == expected
                && (onlyMoves
                    || hasRoomForFeed(index)
                        && insert.dropFirst(2).withUnsafeBytes {
                            enqueueAll(FieldReader($0), for: index, position, output)
                        })
            new = StoredReplay(old.subscription, isQueued ? new.cursor : old.cursor)
            if isQueued { setReplay(new, of: index, filter, output) }
        }
        FeedResult(cursor: new.cursor, lastSequence: sessions[index].pointee.nextSequence - 1)
            .respond(into: &output.result)
    }

    /// At least half of the queue is left to the session's other subscriptions.
    private func hasRoomForFeed(_ index: Int32) -> Bool {
        unpackQueue(index)
        guard let queue = sessions[index].pointee.queue else { return true }
        var (messages, bytes) = (queue.messages, queue.bytes)
        // The client never takes the entries that are set aside, so a feed must not wait for that.
        if !queue.denied.isEmpty, sessions[index].pointee.extras?.mount != nil {
            messages -= queue.denied.reliableMessages + queue.denied.qos0Messages
            bytes -= UInt64(queue.denied.bytes)
        }
        guard messages > 0 else { return true }
        guard sessions[index].pointee.limits.hasHalfLeft(messages: messages, bytes: bytes) else {
            return false
        }
        // A sink bounds its own queue, and reads further ahead to get past refused messages.
        if version.feedsSinksAhead,
            QueueRole(sessions[index].pointee.bytes.clientID).hasInternalReader
        {
            return true
        }
        return messages < StreamLimits.fedMessages && bytes < StreamLimits.fedBytes
    }

    func setReplay(
        _ replay: StoredReplay?, of index: Int32, _ filter: [UInt8], _ output: MachineOutput
    ) {
        extras(index).replays.removeAll { $0.subscription.filter == filter }
        beginKey(index, .replay, filter)
        guard let replay else { return delete(output) }
        extras(index).replays.append(replay)
        beginValue()
        replay.encode(into: &value)
        put(output)
    }

    /// Returns whether the client had a replay with this filter.
    func removeReplay(_ filter: [UInt8], _ index: Int32, _ output: MachineOutput) -> Bool {
        guard replaySubscriptions(index).contains(where: { $0.filter == filter }) else {
            return false
        }
        setReplay(nil, of: index, filter, output)
        return true
    }

    func removeReplays(_ index: Int32, _ output: MachineOutput) {
        for replay in sessions[index].pointee.extras?.replays ?? [] {
            setReplay(nil, of: index, replay.subscription.filter, output)
        }
    }

    func replays(of session: SessionName, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(session)
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            writer.append(list16: index < 0 ? [] : sessions[index].pointee.extras?.replays ?? []) {
                $1.encode(into: &$0)
            }
        }
    }
}
