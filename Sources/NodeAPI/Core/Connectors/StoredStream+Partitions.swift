import Base
import Inbox
import Policy

/// What follows from a stream's definition for its partitions.
extension StoredStream {
    package var layout: StreamLayout {
        StreamLayout(name: name, number: number, keyLevel: keyLevel, partitions: partitions)
    }

    /// Whether a partition has all of this revision of the definition, with its routes.
    package static func isInForce(_ state: PartitionState?, revision: UInt64) -> Bool {
        state.map { $0.generation > 2 * revision && !$0.hasIntents } == true
    }

    /// The command that brings a partition closer to this revision. `state` is nil if the partition
    /// does not exist.
    package func command(for partition: Int, _ state: PartitionState?, revision: UInt64)
        -> InboxCommand
    {
        let name = layout.partition(partition, of: tenant.bytes)
        guard !isDeleted else { return .defineStream(DefineStreamCommand(name, generation: .max)) }
        let mayRemove = state?.generation ?? .max >= 2 * revision
        var command = DefineStreamCommand(name, generation: 2 * revision + (mayRemove ? 1 : 0))
        (command.ageMilliseconds, command.bytes) = (ageMilliseconds, UInt64(bytes / partitions))
        command.filters = topics.map { Array($0.utf8) }
        return .defineStream(command)
    }
}

extension WallTime {
    /// Reads a date, a duration before `now` with its unit, or milliseconds since 1970.
    package init?(moment text: String, now: WallTime) {
        if let milliseconds = UInt64(text) {
            // A smaller number is in seconds, or a duration without its unit.
            guard milliseconds == 0 || (1 << 36..<1 << 46).contains(milliseconds) else {
                return nil
            }
            self.init(milliseconds: milliseconds)
        } else if let time = WallTime(utc: text) {
            self = time
        } else if let span = Units.duration(text), span >= .zero {
            self.init(
                milliseconds: UInt64(max(Double(now.milliseconds) - span / .milliseconds(1), 0)))
        } else {
            return nil
        }
    }
}

extension StreamStart {
    /// A client's clock may be a minute ahead.
    package init?(_ text: String, in stream: StoredStream, now: WallTime) {
        self.init(text, createdAt: stream.createdAt) {
            WallTime(moment: $0, now: now).flatMap { $0 <= now.advanced(bySeconds: 60) ? $0 : nil }
        }
    }
}
