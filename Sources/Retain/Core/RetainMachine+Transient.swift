import Base
import RangeAPI
import MQTT

/// A node publishes all of its statistics again when it starts.
extension RetainMachine: TransientCommands {
    package func isTransient(_ command: RawSpan) -> Bool {
        var reader = ByteReader(command)
        do throws(ByteShortage) {
            guard try reader.readUInt8(command) == RetainCommandEncoder.formatVersion,
                try reader.readUInt32(command) == 1,
                try reader.readUInt8(command) == RetainAction.set.rawValue
            else { return false }
            _ = try reader.takeLengthPrefixed16(command)
            let topic = try reader.takeLengthPrefixed16(command)
            return command.withUnsafeBytes { ReservedTopics.isBrokerStatistic($0[topic.range]) }
        } catch {
            return false
        }
    }
}
