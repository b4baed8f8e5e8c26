import Base
import Inbox
import NodeAPI

/// The head of `MessageKind.direct`: a message or a batch for one connection of a persistent
/// session.
///
/// ```
///   ticket u64 | connection token u64 | invitation u64 | after u64 | patient 1, batch 2 u8
///   | ids u8 | subscription id u32 ... | record or `EncodedPublishBatch`
/// ```
struct DirectFrame {
    /// The sender's name for the message, which the response repeats.
    let ticket: UInt64
    let connection: SessionRef
    let invitation: UInt64
    /// See `ShortcutResponse.Connection.after`.
    let after: UInt64
    /// Whether the publisher has paused for so long that its PUBACK may take a millisecond more.
    let isPatient: Bool
    let isBatch: Bool
    /// Empty for a member of a group, which has its own.
    let subscriptionIDs: [UInt32]

    /// The record or the batch must follow.
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: ticket)
        writer.append(bigEndian: connection.token)
        writer.append(bigEndian: invitation)
        writer.append(bigEndian: after)
        writer.append(UInt8((isPatient ? 1 : 0) | (isBatch ? 2 : 0)))
        writer.append(UInt8(subscriptionIDs.count))
        for identifier in subscriptionIDs { writer.append(bigEndian: identifier) }
    }
}

extension DirectFrame {
    init(_ body: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        ticket = try reader.readUInt64(body)
        connection = SessionRef(token: try reader.readUInt64(body))
        invitation = try reader.readUInt64(body)
        after = try reader.readUInt64(body)
        let flags = try reader.readUInt8(body)
        isPatient = flags & 1 != 0
        isBatch = flags & 2 != 0
        var identifiers: [UInt32] = []
        for _ in 0..<(try reader.readUInt8(body)) {
            identifiers.append(try reader.readUInt32(body))
        }
        subscriptionIDs = identifiers
    }
}

/// Why a direct message has to be stored after all. The raw values are part of the wire format.
enum HandBackCause: UInt8 {
    /// The subscriber has missed the deadline, or is always slow.
    case slow = 1
    /// Its window or its socket is full, or it has older messages to get first.
    case busy
    /// It may not read the message, or could not take it.
    case refused
    /// Its connection or its subscription has ended.
    case closed
    /// Its invitation had been withdrawn.
    case uninvited
    case nodeLost

    var metric: MetricID {
        switch self {
        case .slow: .handedBackSlow
        case .busy: .handedBackBusy
        case .refused: .handedBackRefused
        case .closed: .handedBackClosed
        case .uninvited: .handedBackUninvited
        case .nodeLost: .handedBackNodeLost
        }
    }
}

/// The body of `MessageKind.directResponse`.
///
/// ```
///   ticket u64 | 0 u8
///   ticket u64 | `HandBackCause` u8 | done u16 | `DirectMark` 16 bytes ...
/// ```
struct DirectResponse {
    let ticket: UInt64
    /// Nil if the subscriber has acknowledged every message of the frame.
    var cause: HandBackCause?
    /// The first messages of a batch, which are not handed back.
    var doneCount: UInt16 = 0
    /// One for each further message that was sent.
    var marks: [DirectMark] = []

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: ticket)
        writer.append(cause?.rawValue ?? 0)
        guard cause != nil else { return }
        writer.append(bigEndian: doneCount)
        for word in marks.flatMap(\.words) { writer.append(bigEndian: word) }
    }
}

extension DirectResponse {
    init(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        ticket = try reader.readUInt64(body)
        let code = try reader.readUInt8(body)
        guard code != 0 else { return }
        // An unknown cause must not count as an acknowledgement.
        cause = HandBackCause(rawValue: code) ?? .refused
        doneCount = try reader.readUInt16(body)
        while reader.offset < reader.end {
            let words = body.extracting(try reader.take(4 * DirectMark.wordCount).range)
            guard let mark = words.withUnsafeBytes({ DirectMark(identifierBytes: $0) }) else {
                throw ByteShortage()
            }
            marks.append(mark)
        }
    }
}

/// The body of `MessageKind.invitation`, with which a publisher's worker learns whether a
/// connection takes direct messages.
///
/// ```
///   request:   1 u8 | shortcut u64 | way u64 | connection token u64 | owner epoch u64 | group s16
///   response:  2 u8 | shortcut u64 | way u64 | invitation u64, or 0
/// ```
enum InvitationMessage: WireMessage {
    /// The names of the asker, which the response repeats.
    typealias Subject = (shortcut: UInt64, way: UInt64)

    /// `group` is the client ID of a group's inbox, or empty for the session's own queue.
    case request(Subject, token: UInt64, OwnerEpoch, group: [UInt8])
    case response(Subject, invitation: UInt64)

    func write(to wire: inout Wire) {
        switch self {
        case .request(let subject, let token, let epoch, let group):
            wire.put(UInt8(1), subject.shortcut, subject.way, token, epoch, Bytes16(group))
        case .response(let subject, let invitation):
            wire.put(UInt8(2), subject.shortcut, subject.way, invitation)
        }
    }

    static func read(from wire: inout Wire) -> Self {
        let kind: UInt8 = wire.read()
        let subject: Subject = (wire.read(), wire.read())
        if kind == 2 { return .response(subject, invitation: wire.read()) }
        wire.require(kind == 1)
        return .request(subject, token: wire.read(), wire.read(), group: wire.bytes16())
    }
}
