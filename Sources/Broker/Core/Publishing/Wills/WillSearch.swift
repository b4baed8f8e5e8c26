import Base

/// The body of `MessageKind.willSearch`, which looks for the connections that have a certain will.
///
/// ```
///   query:   1 u8 | number u64 | asker's node u64, worker u16 | age u32 | hash u64 |
///            tenant s16 | user bytes32
///   result:  2 u8 | number u64 | workers of the sender's node u16 | `WillMatch` u8
/// ```
/// The first worker of each node passes a query on to the others, and each worker responds.
enum WillSearch: WireMessage {
    struct Query {
        let number: UInt64
        let asker: WorkerAddress
        /// The seconds since the will's connection ended.
        let age: UInt32
        let will: WillIdentity
    }

    case query(Query)
    case result(number: UInt64, workers: UInt16, WillMatch)

    func write(to wire: inout Wire) {
        switch self {
        case .query(let query):
            wire.put(UInt8(1), query.number, query.asker, query.age, query.will.hash)
            wire.put(Bytes16(query.will.tenant), Bytes32(query.will.user))
        case .result(let number, let workers, let match): wire.put(UInt8(2), number, workers, match)
        }
    }

    static func read(from wire: inout Wire) -> Self {
        let kind: UInt8 = wire.read()
        let number: UInt64 = wire.read()
        if kind == 2 { return .result(number: number, workers: wire.read(), wire.read()) }
        wire.require(kind == 1)
        let asker: WorkerAddress = wire.read()
        let age: UInt32 = wire.read()
        let hash: UInt64 = wire.read()
        let will = WillIdentity(tenant: wire.bytes16(), user: wire.bytes32(), hash: hash)
        return .query(Query(number: number, asker: asker, age: age, will: will))
    }
}

/// The connections that have a certain will. The raw values are part of the wire format.
enum WillMatch: UInt8, WireValue {
    case nobody = 0
    /// One connection, which began after the will's own had ended.
    case successor = 1
    /// Several connections, or an older one. A will that clients share identifies none of them.
    case shared = 2

    func adding(_ other: WillMatch) -> WillMatch {
        self == .nobody ? other : other == .nobody ? self : .shared
    }
}
