import Base
import RangeAPI

/// The changes of a dist command that belong to one part of a split range.
package struct RouteShare: Equatable {
    /// The index of the part.
    package let part: Int
    /// The routing key of the first change.
    package let key: [UInt8]
    package private(set) var command: [UInt8] = []
    /// The ascending positions of the changes in the whole command.
    package private(set) var positions: [Int] = []

    /// Returns the shares in the order of `parts`, or nil if the command is malformed.
    package static func shares(of command: RawSpan, in parts: [KeyBounds]) -> [RouteShare]? {
        var shares = [RouteShare?](repeating: nil, count: parts.count)
        var reader = ByteReader(command)
        do throws(ByteShortage) {
            _ = try reader.readUInt8(command)
            for position in 0..<Int(try reader.readUInt32(command)) {
                let start = reader.offset
                let route = try RouteItem(command.borrowedBytes, command, reader: &reader).route
                let key = DistKeys.routingKey(tenant: route.tenant, filter: route.filter)
                guard let part = parts.firstIndex(where: { $0.contains(key) }) else { return nil }
                if shares[part] == nil { shares[part] = RouteShare(part: part, key: key) }
                shares[part]?.command += command.borrowedBytes[start..<reader.offset]
                shares[part]?.positions.append(position)
            }
        } catch {
            return nil
        }
        return shares.compactMap { $0?.withHead }
    }

    private var withHead: RouteShare {
        var writer = ByteWriter()
        writer.append(RouteCommandEncoder.formatVersion)
        writer.append(bigEndian: UInt32(positions.count))
        var share = self
        share.command = writer.array + command
        return share
    }
}
