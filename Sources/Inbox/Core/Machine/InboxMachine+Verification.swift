import Base
import RangeAPI

/// The rows of an inbox range that replica verification compares.
extension InboxMachine {
    /// The version, sequence and expiry of an idempotency row. Format 1 has no more fields, and a
    /// replica that replays a log of that format writes the later ones too.
    private static let idempotencyBytes = 17

    package func comparedState(at time: WallTime) -> ComparedState {
        ComparedState { key, value in
            var reader = ByteReader(key)
            guard (try? reader.readUInt16(key)) != nil, let area = try? reader.readUInt8(key) else {
                return value.byteCount
            }
            // A split copies shared bodies outside the log, so each replica has them at another
            // index.
            if area == InboxKeys.bodyArea { return nil }
            guard area == InboxKeys.sessionArea, (try? reader.skipKeyString(key)) != nil,
                (try? reader.skipKeyString(key)) != nil,
                (try? reader.readUInt8(key)) == InboxKeys.RowKind.idempotency.rawValue
            else { return value.byteCount }
            return Self.idempotencyBytes
        }
    }
}
