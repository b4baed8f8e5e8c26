import Base
import Sinks

/// The messages that a partition has read and not finished, oldest first. An *offset* counts from
/// the oldest one.
///
/// Owned by a `SinkMachine`, and bounded by what that is given. The messages are contiguous, so a
/// batch is a slice and not a copy. Invariant: the sequence numbers of a sink's receipts ascend.
struct WaitingMessages {
    /// What is kept beside a message.
    struct Note {
        let receipt: QueueReceipt
        /// The size of its properties without this sink's `apus-via`.
        let propertyBytes: Int
        let expiresAt: WallTime
        let addedAt: Instant
        /// Why the destination has last refused it.
        var refusal: String?
    }

    /// Both have the same count. Elements before `head` are removed.
    private var messages: [SinkMessage] = []
    private var notes: [Note] = []
    private var head = 0
    /// The sum of the receipts' sizes.
    private(set) var byteCount = 0

    var count: Int { messages.count - head }
    var isEmpty: Bool { count == 0 }

    subscript(offset: Int) -> SinkMessage { messages[head + offset] }

    subscript(note offset: Int) -> Note { notes[head + offset] }

    func sequence(at offset: Int) -> UInt64 { notes[head + offset].receipt.sequence }

    /// The number of messages before this sequence number.
    func count(before sequence: UInt64) -> Int {
        (0..<count).partitionPoint { self.sequence(at: $0) >= sequence }
    }

    /// Has at least the message at `start`.
    func batch(from start: Int, messagesMax: Int, bytesMax: Int) -> ArraySlice<SinkMessage> {
        let first = head + start
        var end = first + 1
        var bytes = notes[first].receipt.byteCount
        while end < min(messages.count, first + messagesMax) {
            bytes += notes[end].receipt.byteCount
            guard bytes <= bytesMax else { break }
            end += 1
        }
        return messages[first..<end]
    }

    mutating func append(_ message: SinkMessage, _ note: Note) {
        messages.append(message)
        notes.append(note)
        byteCount += note.receipt.byteCount
    }

    mutating func setRefusal(_ reason: String, at offset: Int) {
        notes[head + offset].refusal = reason
    }

    mutating func setExpiry(_ seconds: UInt32, at offset: Int) {
        messages[head + offset].expiry = seconds
    }

    /// `offsets` ascend. The time is proportional to the last of them.
    mutating func remove(at offsets: [Int]) {
        guard let last = offsets.last else { return }
        var remaining = offsets[...]
        var firstKept = head + last + 1
        for index in (head...head + last).reversed() {
            if remaining.last == index - head {
                remaining.removeLast()
                byteCount -= notes[index].receipt.byteCount
            } else {
                firstKept -= 1
                messages.swapAt(firstKept, index)
                notes.swapAt(firstKept, index)
            }
        }
        invariant(remaining.isEmpty && byteCount >= 0, "a sink has finished a message twice")
        head = firstKept
        guard head * 2 >= messages.count else { return }
        messages = Array(messages[head...])
        notes = Array(notes[head...])
        head = 0
    }
}
