import Base
import RangeAPI

/// The routes of clean sessions end with their node's epoch.
extension DistMachine: TransientCommands {
    package func isTransient(_ command: RawSpan) -> Bool {
        command.withUnsafeBytes { base in
            var reader = ByteReader(command)
            do throws(ByteShortage) {
                guard try reader.readUInt8(command) == RouteCommandEncoder.formatVersion else {
                    return false
                }
                for _ in 0..<(try reader.readUInt32(command)) {
                    let item = try RouteItem(base, command, reader: &reader)
                    if item.isStored || item.action == .fence { return false }
                }
                return true
            } catch {
                return false
            }
        }
    }
}
