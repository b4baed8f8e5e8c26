import Base
import MQTT
import Policy

/// A PUBLISH that a client has received.
package struct RigMessage: Equatable, Sendable {
    package var topic: String
    package var payload: String
    package var qos: QoS
    package var isDuplicate: Bool
    package var isRetained: Bool
    package var subscriptionIDs: [UInt32]
    /// The number of the client's connection on which it arrived, starting at 1.
    package var connection: Int
}

/// A conforming MQTT client on a rig's connection. It responds as the protocol requires and records
/// what it receives.
///
/// Its session state (unacknowledged publishes, and received QoS 2 messages that are not yet
/// released) survives reconnects, as in a client with a persistent session.
package final class RigClient {
    /// An in-flight QoS 1 or 2 PUBLISH to the server.
    package struct Sending: Sendable {
        package var topic: String
        package var payload: String
        package var qos: QoS
        package var isRetained: Bool
        /// The index, from 0, among the client's retained messages on this topic.
        package var number = 0
        /// Whether PUBREC has arrived, so that PUBREL is the packet to send.
        package var isReleased = false
        /// The number of `paddingByte` that follow the payload.
        var padding = 0
        var expirySeconds: UInt32?
        /// Where and when it was last sent. Nil if the client had no connection.
        var attempt: (worker: Int, time: Instant)?
        /// When it was first sent, in the rig's milliseconds.
        var sentAt = 0
    }

    /// Makes a message large without a long text. It is never valid UTF-8, and receivers remove it.
    static let paddingByte: UInt8 = 0xFF

    private let rig: Rig
    let tenant: TenantName
    /// Sent in CONNECT, unless the tenant is the default one.
    var user = "user"
    /// Set it before the first connection.
    var role = ClientTraits.Role.subscriber
    private lazy var traits = ClientTraits(rig.traits[tenant] ?? [], role)
    private var aliases = TopicAliases()
    private var watched: WatchedConnection?
    /// The bytes of this connection that came before `input`.
    private var readCount = 0
    var slowLink: SlowLink?
    /// Whether the client sends PUBACK as soon as it has the start of a padded message.
    var acknowledgesEarly = false
    private var hasAcknowledgedEarly = false
    private var hasLeft = false
    /// Whether its session ends with its connection.
    private var isClean = true
    package let version: ProtocolVersion
    package let clientID: String
    package private(set) var link: Rig.Link? {
        didSet { connection = link.flatMap(rig.connection) }
    }
    /// The other end of `link`. Clients poll it in every step, so they avoid the lookup.
    private var connection: RigPort.Connection?
    package private(set) var connack: ConnackPacket?
    package private(set) var disconnect: DisconnectPacket?
    /// The number of connections that the server closed with 0x97.
    package private(set) var quotaDisconnects = 0
    package private(set) var received: [RigMessage] = []
    /// The reason codes of SUBACK and UNSUBACK packets, by packet ID.
    package private(set) var responses: [UInt16: [ReasonCode]] = [:]
    /// The code of the last acknowledgement of each packet id, also of packets sent by `sendRaw`.
    package private(set) var codes: [UInt16: ReasonCode] = [:]
    /// PUBLISH packets that were acknowledged (PUBACK, PUBCOMP), by payload.
    package private(set) var acknowledged: [String: ReasonCode] = [:]
    /// The acknowledged payloads, in the order of their acknowledgements.
    package private(set) var acknowledgedInOrder: [String] = []
    /// The retained messages that the server rejected, by topic and index.
    package private(set) var refusedRetained: [String: Set<Int>] = [:]
    private var retainedCounts: [String: Int] = [:]
    /// Payloads of PUBLISH packets that were sent again.
    package private(set) var repeated: Set<String> = []
    /// The in-flight publishes, in the order in which they were sent.
    package private(set) var sending: [(packetID: UInt16, message: Sending)] = []
    private var unreleased: Set<UInt16> = []
    private var lastPacketID: UInt16 = 0
    /// The number of connection attempts.
    package private(set) var connectionCount = 0
    private var input: [UInt8] = []
    /// The protocol violations of the server.
    package private(set) var complaints: [String] = []
    /// Whether the client acknowledges QoS 1 and 2 messages. A test may turn this off.
    package var acknowledges = true
    /// PUBACK and PUBREC wait for `sendDeferred`, as those of a slow consumer do.
    package var defersAcknowledgements = false
    private var deferred: [(type: PacketType, packetID: UInt16, payload: String)] = []
    /// The payloads for which the client has sent PUBACK or PUBREC.
    private(set) var confirmed: Set<String> = []

    /// The messages of this connection that the client has yet to acknowledge.
    var deferredCount: Int { deferred.count }
    package var deferredPacketIDs: [UInt16] { deferred.map(\.packetID) }

    package init(
        _ rig: Rig, in tenant: TenantName = .standard, _ clientID: String,
        version: ProtocolVersion = .v5
    ) {
        self.rig = rig
        self.tenant = tenant
        self.clientID = clientID
        self.version = version
    }

    package var isConnected: Bool {
        connection?.isOpen == true && connack?.reasonCode == .success
    }

    // MARK: Sending

    /// Opens a connection and sends CONNECT. False if the worker refuses connections.
    @discardableResult
    package func connect(
        to worker: Int, cleanStart: Bool = true, expirySeconds: UInt32 = 0,
        change: (inout ConnectPacket) -> Void = { _ in }
    ) -> Bool {
        input = []
        readCount = 0
        aliases = TopicAliases()
        deferred = []
        connack = nil
        disconnect = nil
        connectionCount += 1
        hasLeft = false
        hasAcknowledgedEarly = false
        slowLink?.unsent = []
        link = rig.connect(to: worker)
        if slowLink != nil { connection?.socketBytes = SlowLink.socketBytes }
        var packet = ConnectPacket(
            version: version, cleanStart: cleanStart, keepAlive: 0,
            clientID: Array(clientID.utf8))
        packet.properties.sessionExpiryInterval = expirySeconds
        packet.properties.topicAliasMaximum = traits.aliasMax
        let user = traits.user ?? user
        if tenant != .standard { packet.username = Array("\(tenant)/\(user)".utf8) }
        change(&packet)
        applyTraits(to: &packet.will)
        watched = link.flatMap {
            rig.deliveryChecker?.watch(packet, of: self, as: user, to: $0.worker)
        }
        isClean = version == .v5 ? packet.properties.sessionExpiryInterval == 0 : cleanStart
        if packet.will != nil { rig.tenantsWithWills.insert(tenant) }
        send { packet.encode(into: &$0) }
        return link != nil
    }

    private func applyTraits(to will: inout WillMessage?) {
        guard let checker = rig.deliveryChecker, let own = will else { return }
        let topic = String(decoding: own.topic, as: UTF8.self)
        will?.topic = Array(traits.written(topic).utf8)
        checker.recordSent(
            String(decoding: own.payload, as: UTF8.self), to: traits.fullTopic(topic),
            expirySeconds: nil, by: self)
    }

    package func subscribe(
        _ filters: [String], qos: QoS = .exactlyOnce, subscriptionID: UInt32 = 0,
        retainHandling: SubscriptionOptions.RetainHandling = .send, noLocal: Bool = false
    ) -> UInt16 {
        if isClean { rig.tenantsWithCleanSubscribers.insert(tenant) }
        let options = SubscriptionOptions(
            maximumQoS: qos, noLocal: noLocal, retainAsPublished: false,
            retainHandling: retainHandling)
        var request = SubscribeRequest(
            packetID: nextPacketID(),
            entries: filters.map {
                SubscribeRequest.Entry(filter: Array(traits.written($0).utf8), options: options)
            })
        request.subscriptionID = subscriptionID
        send { request.encode(version, into: &$0) }
        return request.packetID
    }

    package func unsubscribe(_ filters: [String]) -> UInt16 {
        let request = UnsubscribeRequest(
            packetID: nextPacketID(), filters: filters.map { Array(traits.written($0).utf8) })
        send { request.encode(version, into: &$0) }
        return request.packetID
    }

    @discardableResult
    package func publish(
        _ topic: String, _ payload: String, qos: QoS = .atMostOnce, retain: Bool = false,
        padding: Int = 0, expirySeconds: UInt32? = nil
    ) -> UInt16 {
        var message = Sending(
            topic: topic, payload: payload, qos: qos, isRetained: retain, padding: padding,
            expirySeconds: expirySeconds ?? (retain ? nil : traits.expirySeconds),
            attempt: newAttempt, sentAt: rig.milliseconds)
        if retain {
            message.number = retainedCounts[topic, default: 0]
            retainedCounts[topic] = message.number + 1
        }
        let packetID = qos == .atMostOnce ? 0 : nextPacketID()
        if qos != .atMostOnce { sending.append((packetID, message)) }
        write(message, packetID, isDuplicate: false)
        return packetID
    }

    private var newAttempt: (worker: Int, time: Instant)? { link.map { ($0.worker, rig.now) } }

    /// Whether full disks may have refused the last attempt, and its connection gone on. A refusal
    /// ends a connection of MQTT 3.x.
    func mayHaveMissedRefusal(of message: Sending) -> Bool {
        guard version == .v5, let (worker, time) = message.attempt else { return false }
        return rig.monitor?.hasLackedSpace(worker / rig.options.workers, since: time) == true
    }

    private func write(_ message: Sending, _ packetID: UInt16, isDuplicate: Bool) {
        rig.deliveryChecker?.recordSent(
            message.payload, to: traits.fullTopic(message.topic),
            expirySeconds: version == .v5 ? message.expirySeconds : nil, by: self)
        let (topic, alias) = aliases.shorten(
            traits.written(message.topic),
            limit: min(traits.aliasMax, connack?.properties.topicAliasMaximum ?? 0))
        send {
            PublishEncoding.encode(
                PublishFields(
                    version: version, qos: message.qos, dup: isDuplicate,
                    retain: message.isRetained, packetID: packetID, topicAlias: alias,
                    messageExpiry: message.expirySeconds),
                topic: Array(topic.utf8), forwarded: [], subscriptionIDs: [],
                payload: Array(message.payload.utf8)
                    + Array(repeating: Self.paddingByte, count: message.padding), into: &$0)
        }
    }

    /// Resends all in-flight packets, as a client does after a CONNACK that resumes its session.
    package func resumeSending() {
        for (packetID, message) in sending {
            if message.isReleased {
                acknowledge(.pubrel, packetID)
            } else {
                repeated.insert(message.payload)
                write(message, packetID, isDuplicate: true)
            }
        }
        for index in sending.indices { sending[index].message.attempt = newAttempt }
    }

    /// Discards the in-flight state, because the server has started a new session.
    package func forgetSession() {
        sending = []
        unreleased = []
    }

    /// Discards what a program loses when it restarts, although the server keeps the session.
    func forgetPacketIDs() {
        forgetSession()
        lastPacketID = 0
    }

    /// Sends DISCONNECT. The server then closes the connection.
    package func leave(_ reasonCode: ReasonCode = .normalDisconnection) {
        hasLeft = true
        send {
            _ = DisconnectPacket(reasonCode: reasonCode).encode(version, limit: .max, into: &$0)
        }
    }

    /// Drops the connection without DISCONNECT.
    package func cut() {
        if let link { rig.cut(link) }
        link = nil
        connack = nil
    }

    package func sendRaw(_ bytes: [UInt8]) {
        if slowLink != nil { slowLink?.unsent += bytes } else if let link { rig.send(link, bytes) }
    }

    private func send(_ write: (inout ByteWriter) -> Void) {
        var writer = ByteWriter()
        write(&writer)
        sendRaw(writer.array)
    }

    private func nextPacketID() -> UInt16 {
        repeat {
            lastPacketID = lastPacketID == .max ? 1 : lastPacketID + 1
        } while sending.contains { $0.packetID == lastPacketID }
        return lastPacketID
    }

    // MARK: Receiving

    /// Handles all received bytes. A malformed packet is recorded in `complaints`.
    package func receive() {
        if slowLink != nil {
            guard let link, let burst = slowLink?.takeBurst(now: rig.now) else { return }
            if !burst.isEmpty { rig.send(link, burst) }
        }
        guard let link, let connection, !connection.isOpen || !connection.output.isEmpty else {
            return
        }
        let new = rig.take(link, limit: slowLink?.burstBytes ?? .max)
        if !new.isEmpty {
            input += new
            watched?.beginRead()
            let count = forEachPacket(of: input, handle)
            input.removeFirst(count)
            readCount += count
            if acknowledgesEarly, !hasAcknowledgedEarly { acknowledgeEarly() }
        }
        if rig.isGone(link) {
            if !hasLeft, connack?.reasonCode.isFailure != true {
                report(.disconnect, disconnect?.reasonCode)
            }
            self.link = nil
            connack = connack?.reasonCode == .success ? nil : connack
        }
    }

    private func report(_ kind: Refusal.Kind, _ code: ReasonCode?) {
        guard code?.isFailure != false else { return }
        rig.observeRefusal?(Refusal(kind: kind, code: code, client: self))
    }

    /// Handles an incomplete PUBLISH whose text has arrived, by supplying the rest of its padding.
    private func acknowledgeEarly() {
        guard input.count > SlowLink.socketBytes / 2 else { return }
        let lengthEnd = input[1...].firstIndex { $0 < 0x80 } ?? 1
        let length = input[1...lengthEnd].reversed().reduce(0) { $0 << 7 | Int($1 & 0x7F) }
        let rest = Array(repeating: Self.paddingByte, count: lengthEnd + 1 + length - input.count)
        _ = forEachPacket(of: input + rest, handle)
        hasAcknowledgedEarly = true
    }

    /// Calls `handle` for each complete packet. Returns the number of bytes consumed.
    /// `handle` also gets the packet's place in `output`.
    private func forEachPacket(
        of output: [UInt8], _ handle: (Packet, RawSpan, Range<Int>) -> Void
    ) -> Int {
        var offset = 0
        output.withRawSpan { bytes in
            while case .frame(let header) = FixedHeader.decode(
                bytes, offset: offset, maximumPacketSize: .max)
            {
                let place = offset..<offset + header.totalSize
                offset = place.upperBound
                do {
                    handle(try Packet.decode(header, bytes, .client(version)), bytes, place)
                } catch {
                    complaints.append("\(clientID): \(error)")
                }
            }
        }
        return offset
    }

    private func handle(_ packet: Packet, _ bytes: RawSpan, _ place: Range<Int>) {
        switch packet {
        case .connack(let packet):
            connack = packet
            if let watched { rig.deliveryChecker?.record(packet, at: self, on: watched) }
            report(.connect, packet.reasonCode)
        case .publish(let packet): handle(packet, bytes, place)
        case .acknowledgement(let type, let packet): handle(type, packet)
        case .suback(let packet), .unsuback(let packet):
            responses[packet.packetID] = packet.reasonCodes
            for code in packet.reasonCodes { report(.subscribe, code) }
        case .disconnect(let packet):
            disconnect = packet
            if packet.reasonCode == .quotaExceeded { quotaDisconnects += 1 }
        case .pingresp: break
        case .connect, .subscribe, .unsubscribe, .pingreq, .auth:
            complaints.append("\(clientID): \(packet)")
        }
    }

    private func handle(_ packet: PublishPacket, _ bytes: RawSpan, _ place: Range<Int>) {
        if exchange(&hasAcknowledgedEarly, with: false) { return }
        let payload = bytes.array(packet.payload)
        let text =
            payload.last == Self.paddingByte
            ? payload.prefix { $0 != Self.paddingByte } : payload[...]
        let topic = resolveTopic(of: packet, bytes)
        let message = RigMessage(
            topic: traits.read(topic),
            payload: String(decoding: text, as: UTF8.self),
            qos: packet.qos, isDuplicate: packet.dup, isRetained: packet.retain,
            subscriptionIDs: packet.subscriptionIDs(bytes), connection: connectionCount)
        if let watched, let connection {
            let delivery = DeliveryChecker.Delivery(
                packet: packet, name: FeatureName(topic), payload: message.payload,
                size: place.count, properties: bytes.array(packet.properties),
                written: connection.turn(at: readCount + place.lowerBound))
            rig.deliveryChecker?.check(delivery, at: self, on: watched)
        }
        switch packet.qos {
        case .atMostOnce: received.append(message)
        case .atLeastOnce:
            received.append(message)
            respond(.puback, packet.packetID, to: message.payload)
        case .exactlyOnce:
            if unreleased.insert(packet.packetID).inserted { received.append(message) }
            respond(.pubrec, packet.packetID, to: message.payload)
        }
    }

    /// Tests that ask for aliases themselves see the topics as they are on the wire.
    private func resolveTopic(of packet: PublishPacket, _ bytes: RawSpan) -> String {
        let topic = String(decoding: bytes.array(packet.topic), as: UTF8.self)
        guard traits.aliasMax > 0, packet.topicAlias != 0 else { return topic }
        let resolved = aliases.resolve(topic, packet.topicAlias, limit: traits.aliasMax)
        if resolved == nil { complaints.append("\(clientID): invalid alias \(packet.topicAlias)") }
        return resolved ?? topic
    }

    private func handle(_ type: PacketType, _ packet: AckPacket) {
        if type == .pubrel {
            unreleased.remove(packet.packetID)
            if acknowledges { acknowledge(.pubcomp, packet.packetID) }
            return
        }
        codes[packet.packetID] = packet.reasonCode
        report(.publish, packet.reasonCode)
        guard let index = sending.firstIndex(where: { $0.packetID == packet.packetID }) else {
            complaints.append("\(clientID): \(type) for \(packet.packetID), which is not in flight")
            return
        }
        let isEnd = type != .pubrec || packet.reasonCode.isFailure
        if isEnd {
            let message = sending[index].message
            acknowledged[message.payload] = packet.reasonCode
            rig.deliveryChecker?.recordAcknowledged(message.payload, to: self)
            acknowledgedInOrder.append(message.payload)
            if !packet.reasonCode.isFailure {
                rig.observeAcceptance?(self, message, traits.fullTopic(message.topic))
            }
            if message.isRetained, packet.reasonCode.isFailure {
                refusedRetained[message.topic, default: []].insert(message.number)
            }
            sending.remove(at: index)
        } else {
            sending[index].message.isReleased = true
            acknowledge(.pubrel, packet.packetID)
        }
    }

    private func respond(_ type: PacketType, _ packetID: UInt16, to payload: String) {
        if defersAcknowledgements || !deferred.isEmpty {
            if deferred.contains(where: { $0.packetID == packetID }) {
                complaints.append("\(clientID): packet ID \(packetID) is in use")
            }
            deferred.append((type, packetID, payload))
        } else if acknowledges {
            confirmed.insert(payload)
            acknowledge(type, packetID)
        }
    }

    /// Sends the oldest deferred acknowledgements.
    package func sendDeferred(_ count: Int = .max) {
        for one in deferred.prefix(count) {
            confirmed.insert(one.payload)
            acknowledge(one.type, one.packetID)
        }
        deferred.removeFirst(min(count, deferred.count))
    }

    private func acknowledge(_ type: PacketType, _ packetID: UInt16) {
        if type == .puback || type == .pubcomp { watched?.release(packetID) }
        send {
            AckEncoding.write(
                type, version, packetID: packetID, reasonCode: .success, into: &$0)
        }
    }
}
