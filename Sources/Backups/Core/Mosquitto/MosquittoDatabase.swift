import Base
import Inbox
import MQTT
import Policy

/// The contents of a mosquitto.db of format 5 or 6, which mosquitto 1.6 to 2.1 write.
///
/// ```
///   file:   magic, 15 bytes | 0 u32 | format u32 | chunks, each: kind u32 | length u32 | fields
///   1 state         last message ID u64, saved at shutdown u8, 8 u8, padding
///   2 message       ID u64, expires at u64, payload length u32, packet ID u16, lengths u16 of
///                   client ID, user and topic, port u16, QoS u8, retain u8, those three strings,
///                   payload, properties
///   3 delivery      message ID u64, packet ID u16, client ID length u16, QoS u8, state u8,
///                   retain << 4 | DUP u8, outbound u8, client ID, properties
///   4 retained      message ID u64
///   5 subscription  ID u32, lengths u16 of client ID and filter, QoS u8, options u8, 0 u16,
///                   those two strings
///   6 client        expires at u64, expiry seconds u32, last packet ID u16, client ID length u16,
///                   in format 6: port u16, user length u16, padding; those two strings
/// ```
/// A chunk refers only to earlier ones. The file has no checksum, so only damage to its structure
/// can be found. Memory is proportional to the size of the file.
package struct MosquittoDatabase {
    /// A message that is on its way to or from a client.
    package struct Delivery {
        /// The index in `messages`.
        package let message: Int
        package let packetID: UInt16
        package let qos: UInt8
        package let retain: Bool
        package let subscriptionID: UInt32?
        package let wasSent: Bool
        /// Whether the receiver has sent PUBREC.
        package let wasReceived: Bool
    }

    /// A persistent session.
    package struct Client {
        package let id: [UInt8]
        package let user: [UInt8]
        /// The port of its last listener, or 0.
        package let port: UInt16
        package let expirySeconds: UInt32
        package let expiresAt: WallTime?
        package fileprivate(set) var subscriptions: [StoredSubscription] = []
        package fileprivate(set) var outbound: [Delivery] = []
        package fileprivate(set) var inbound: [Delivery] = []
    }

    /// The whole file is read into memory, so its size is limited.
    package static let bytesMax = 8 << 30
    package static let magic: [UInt8] = [0, 0xB5, 0] + "mosquitto db".utf8
    /// The states of a delivery: never sent, and awaiting PUBCOMP.
    private static let queuedState: UInt8 = 11
    private static let receivedStates: [UInt8] = [6, 9]
    /// No Local, Retain As Published and Retain Handling.
    private static let optionBits: UInt8 = 0x3C

    package private(set) var messages: [MosquittoMessage] = []
    package private(set) var clients: [Client] = []
    /// Indexes in `messages`.
    package private(set) var retained: [Int] = []
    package private(set) var wasSavedAtShutdown = true
    /// Format 5 has no user for any session.
    package private(set) var hasUsers = true
    /// The number of chunks whose message or client is missing. mosquitto tolerates them.
    package private(set) var orphans = 0
    private var messageIndexes: [UInt64: Int] = [:]
    private var clientIndexes: [[UInt8]: Int] = [:]

    package init() {}

    package init(_ bytes: [UInt8], path: String, now: WallTime) throws(PolicyFileError) {
        guard bytes.starts(with: Self.magic) else {
            throw PolicyFileError(
                path: path, problem: bytes.isEmpty ? "is empty" : "is not a mosquitto database",
                remedy: "name another file with --database, or give --no-database")
        }
        var file = MosquittoChunk(bytes[...], path: path)
        try file.take(Self.magic.count + 4)
        let format = try file.number(UInt32.self)
        guard format == 5 || format == 6 else {
            throw PolicyFileError(
                path: path, problem: "has format \(format), and only 5 and 6 can be read",
                remedy: "start and stop mosquitto 2.0 with an older file, which converts it")
        }
        hasUsers = format == 6
        repeat {
            let kind = try file.number(UInt32.self)
            let length = try file.number(UInt32.self)
            var chunk = MosquittoChunk(try file.take(Int(length)), path: path)
            switch kind {
            case 1: try readState(&chunk)
            case 2: try readMessage(&chunk, now: now)
            case 3: try readDelivery(&chunk)
            case 4: if let index = reference(try chunk.number(UInt64.self)) { retained += [index] }
            case 5: try readSubscription(&chunk)
            case 6: try readClient(&chunk, hasUser: hasUsers)
            default: throw chunk.damage("a record has the unknown kind \(kind)")
            }
            guard chunk.rest.isEmpty else { throw chunk.damage("a record is too long") }
        } while !file.rest.isEmpty
    }

    /// Whether the file seems to be cut between two chunks. Messages come first and retained topics
    /// last, so a cut leaves retained messages without topics. Other messages to which nothing
    /// refers prove nothing, because clean sessions leave them too.
    package var lacksEnd: Bool {
        let loose = messages.filter { $0.references == 0 && !$0.topic.starts(with: "$SYS".utf8) }
        if loose.isEmpty { return false }
        let topics = Set(retained.lazy.map { messages[$0].topic })
        return loose.contains { $0.asksToRetain && $0.hasPayload && !topics.contains($0.topic) }
    }

    private mutating func readState(_ chunk: inout MosquittoChunk) throws(PolicyFileError) {
        try chunk.take(8)
        wasSavedAtShutdown = try chunk.number(UInt8.self) != 0
        guard try chunk.number(UInt8.self) == 8 else { throw chunk.damage("IDs have a wrong size") }
        try chunk.take(min(chunk.rest.count, 6))
    }

    private mutating func readMessage(_ chunk: inout MosquittoChunk, now: WallTime)
        throws(PolicyFileError)
    {
        let id = try chunk.number(UInt64.self)
        guard messageIndexes.updateValue(messages.count, forKey: id) == nil else {
            throw chunk.damage("two messages have the same ID")
        }
        messages.append(try MosquittoMessage(&chunk, now: now))
    }

    private mutating func readClient(_ chunk: inout MosquittoChunk, hasUser: Bool)
        throws(PolicyFileError)
    {
        let expiresAt = try chunk.time()
        let seconds = try chunk.number(UInt32.self)
        try chunk.take(2)
        let idCount = try chunk.length()
        let port = hasUser ? try chunk.number(UInt16.self) : 0
        let userCount = hasUser ? try chunk.length() : 0
        // 32-bit x86 has no padding.
        if hasUser, chunk.rest.count > idCount + userCount { try chunk.take(4) }
        let id = try chunk.text(idCount)
        // For a client without a user, mosquitto 2.0.11 may write arbitrary bytes of its memory.
        var name = MosquittoChunk(try chunk.take(userCount), path: "")
        let user = (try? name.text(userCount)) ?? []
        guard !id.isEmpty, clientIndexes.updateValue(clients.count, forKey: id) == nil else {
            throw chunk.damage("a client ID is empty or repeated")
        }
        clients.append(
            Client(id: id, user: user, port: port, expirySeconds: seconds, expiresAt: expiresAt))
    }

    private mutating func readDelivery(_ chunk: inout MosquittoChunk) throws(PolicyFileError) {
        let id = try chunk.number(UInt64.self)
        let packetID = try chunk.number(UInt16.self)
        let idCount = try chunk.length()
        let qos = try chunk.qos().rawValue
        let state = try chunk.number(UInt8.self)
        let flags = try chunk.number(UInt8.self)
        let direction = try chunk.number(UInt8.self)
        guard state <= Self.queuedState, direction <= 1 else {
            throw chunk.damage("a queued message has an unknown state")
        }
        let clientID = try chunk.text(idCount)
        let properties = try chunk.properties()
        guard let client = clientIndexes[clientID] else {
            orphans += 1
            return
        }
        guard let message = reference(id) else { return }
        let delivery = Delivery(
            message: message, packetID: packetID, qos: qos, retain: flags >> 4 != 0,
            subscriptionID: properties.subscriptionID,
            wasSent: qos > 0 && state != Self.queuedState,
            wasReceived: qos == 2 && Self.receivedStates.contains(state))
        if direction == 1 {
            clients[client].outbound.append(delivery)
        } else {
            clients[client].inbound.append(delivery)
        }
    }

    private mutating func readSubscription(_ chunk: inout MosquittoChunk) throws(PolicyFileError) {
        let id = try chunk.number(UInt32.self)
        let idCount = try chunk.length()
        let filterCount = try chunk.length()
        let options = try chunk.qos().rawValue | chunk.number(UInt8.self) & Self.optionBits
        try chunk.take(2)
        let clientID = try chunk.text(idCount)
        let filter = try chunk.text(filterCount)
        guard id <= VariableByteInteger.maximum, options >> 4 < 3 else {
            throw chunk.damage("a subscription has invalid options")
        }
        guard let client = clientIndexes[clientID] else {
            orphans += 1
            return
        }
        clients[client].subscriptions.append(
            StoredSubscription(filter: filter, options: options, subscriptionID: id))
    }

    private mutating func reference(_ id: UInt64) -> Int? {
        let index = messageIndexes[id]
        if let index { messages[index].references += 1 } else { orphans += 1 }
        return index
    }
}
