import Base

/// Tracks the clients that read large messages slowly. A simple client cannot send PINGREQ while it
/// reads a packet, so its progress counts for the keep alive.
///
/// Output that is gone by the next sample does not count: the kernel of a hung client takes that
/// too. Owned by one worker. Holds at most one sample and one instant per connection.
struct ReadProgress {
    /// Positions in a connection's output, in bytes.
    private struct Sample {
        var read: Int
        /// The end of the output that was unread at the first sample.
        let end: Int
        /// Whether that output has outlasted a second sample.
        var isSlow = false
    }

    private var samples: [SessionRef: Sample] = [:]
    private var progress: [SessionRef: Instant] = [:]

    /// Takes a sample: the peer has not received the last `unread` of `written` bytes.
    mutating func record(_ session: SessionRef, written: Int, unread: Int, now: Instant) {
        var sample = Sample(read: written - unread, end: written)
        if let last = samples[session] {
            let isUnfinished = sample.read < last.end
            if sample.read > last.read, isUnfinished || last.isSlow { progress[session] = now }
            if isUnfinished { sample = Sample(read: sample.read, end: last.end, isSlow: true) }
        }
        samples[session] = unread > 0 ? sample : nil
    }

    /// Whether the client has unread output, and only another sample can tell if it is reading.
    func isUndecided(_ session: SessionRef) -> Bool { samples[session]?.isSlow == false }

    /// Returns when the client last made progress, if it has made any since the last call.
    mutating func take(_ session: SessionRef) -> Instant? {
        progress.isEmpty ? nil : progress.removeValue(forKey: session)
    }

    mutating func remove(_ session: SessionRef) {
        if !samples.isEmpty { samples[session] = nil }
        _ = take(session)
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(samples.count + progress.count, "samples of slow readers")
    }
}
