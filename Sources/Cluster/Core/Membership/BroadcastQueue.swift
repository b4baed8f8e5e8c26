import Base

/// The gossip updates that are waiting to be broadcast. Each is transmitted a bounded number of
/// times (SWIM, section 4.1).
///
/// ```
///   members:   sent 0 times | sent once | twice ...    least sent first, then newest first
///   metadata:  sent 0 times | ...                      uses the room that members leave
/// ```
/// Member updates take priority over metadata updates. A newer update about the same subject
/// replaces the older one. The queue holds at most `MembershipLimits.updatesMax` updates of each
/// kind, and drops the most often transmitted when it is full.
struct BroadcastQueue {
    /// The subject of an update: a member, or one of its metadata entries.
    struct Subject: Equatable {
        var node: NodeID
        var metadataEntry: String?
    }

    private struct Piece {
        var subject: Subject
        var bytes: [UInt8]
    }

    /// Updates, grouped by how many times they have been transmitted.
    private struct Levels {
        var levels: [[Piece]] = []
        var count = 0

        mutating func insert(_ update: Piece) {
            for level in levels.indices {
                guard let slot = levels[level].firstIndex(where: { $0.subject == update.subject })
                else { continue }
                levels[level].remove(at: slot)
                count -= 1
                break
            }
            if count >= MembershipLimits.updatesMax,
                let last = levels.lastIndex(where: { !$0.isEmpty })
            {
                levels[last].removeFirst()
                count -= 1
            }
            if levels.isEmpty { levels.append([]) }
            levels[0].insert(update, at: 0)
            count += 1
        }

        private mutating func add(_ update: Piece, to level: Int) {
            while levels.count <= level { levels.append([]) }
            levels[level].append(update)
            count += 1
        }

        /// Writes the updates that fit, and removes those that have been transmitted `repetitions`
        /// times.
        mutating func take(into writer: inout ByteWriter, limit: Int, repetitions: Int) {
            guard count > 0 else { return }
            var sent: [(update: Piece, level: Int)] = []
            for level in levels.indices where !levels[level].isEmpty {
                var kept: [Piece] = []
                var position = 0
                let waiting = levels[level]
                while position < waiting.count, limit - writer.count >= GossipUpdateFormat.bytesMin
                {
                    let update = waiting[position]
                    position += 1
                    if writer.count + update.bytes.count <= limit {
                        writer.append(update.bytes)
                        sent.append((update, level + 1))
                    } else {
                        kept.append(update)
                    }
                }
                if position == 0 { break }
                levels[level] = kept + waiting[position...]
            }
            count -= sent.count
            for (update, level) in sent where level < repetitions { add(update, to: level) }
        }
    }

    private var members = Levels()
    private var metadata = Levels()

    var isEmpty: Bool { members.count == 0 && metadata.count == 0 }
    var count: Int { members.count + metadata.count }

    mutating func insert(_ memberUpdate: MemberUpdate) {
        var writer = ByteWriter(capacity: 64)
        GossipUpdateFormat.encode(memberUpdate, into: &writer)
        members.insert(Piece(subject: Subject(node: memberUpdate.node), bytes: writer.array))
    }

    mutating func insert(_ metadataEntry: MetadataEntry, of node: NodeID, epoch: LivenessEpoch) {
        var writer = ByteWriter(capacity: 128)
        GossipUpdateFormat.encode(metadataEntry, of: node, epoch: epoch, into: &writer)
        metadata.insert(
            Piece(
                subject: Subject(node: node, metadataEntry: metadataEntry.name), bytes: writer.array
            ))
    }

    /// Appends updates to a message until it reaches `limit` bytes.
    mutating func take(into writer: inout ByteWriter, limit: Int, repetitions: Int) {
        members.take(into: &writer, limit: limit, repetitions: repetitions)
        metadata.take(into: &writer, limit: limit, repetitions: repetitions)
    }
}
