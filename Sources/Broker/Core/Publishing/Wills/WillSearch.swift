import Base

/// The body of `MessageKind.willSearch`, which looks for the connections that have a certain will.
///
/// ```
///   query:   1 u8 | number u64 | asker's node u64, worker u16 | age u32 | hash u64 |
///            tenant s16 | user bytes32
///   result:  2 u8 | number u64 | workers of the sender's node u16 | `WillMatch` u8
/// ```
/// The first worker of each node passes a query on to the others, and each worker responds.
enum WillSearch {
    struct Query {
        let number: UInt64
        let asker: WorkerAddress
        /// The seconds since the will's connection ended.
        let age: UInt32
        let will: WillIdentity
    }

    case query(Query)
    case result(number: UInt64, workers: UInt16, WillMatch)

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .query(let query):
            writer.append(UInt8(1))
            writer.append(bigEndian: query.number)
            writer.append(bigEndian: query.asker.node.rawValue)
            writer.append(bigEndian: query.asker.worker.rawValue)
            writer.append(bigEndian: query.age)
            writer.append(bigEndian: query.will.hash)
            writer.append(lengthPrefixed16: query.will.tenant)
            query.will.user.withRawSpan { writer.append(lengthPrefixed32: $0) }
        case .result(let number, let workers, let match):
            writer.append(UInt8(2))
            writer.append(bigEndian: number)
            writer.append(bigEndian: workers)
            writer.append(match.rawValue)
        }
    }

    init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        let kind = try reader.readUInt8(bytes)
        let number = try reader.readUInt64(bytes)
        if kind == 2 {
            let workers = try reader.readUInt16(bytes)
            guard let match = WillMatch(rawValue: try reader.readUInt8(bytes)) else {
                throw ByteShortage()
            }
            self = .result(number: number, workers: workers, match)
            return
        }
        guard kind == 1 else { throw ByteShortage() }
        let node = NodeID(try reader.readUInt64(bytes))
        let asker = WorkerAddress(node: node, worker: WorkerIndex(try reader.readUInt16(bytes)))
        let age = try reader.readUInt32(bytes)
        let hash = try reader.readUInt64(bytes)
        let tenant = bytes.array(try reader.takeLengthPrefixed16(bytes))
        let user = bytes.array(try reader.takeLengthPrefixed32(bytes))
        let will = WillIdentity(tenant: tenant, user: user, hash: hash)
        self = .query(Query(number: number, asker: asker, age: age, will: will))
    }
}

/// The connections that have a certain will. The raw values are part of the wire format.
enum WillMatch: UInt8 {
    case nobody = 0
    /// One connection, which began after the will's own had ended.
    case successor = 1
    /// Several connections, or an older one. A will that clients share identifies none of them.
    case shared = 2

    func adding(_ other: WillMatch) -> WillMatch {
        self == .nobody ? other : other == .nobody ? self : .shared
    }
}
