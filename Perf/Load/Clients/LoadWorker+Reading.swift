import Base
import CLinux
import EventLoops
import Glibc
import MQTT

/// A large message that is checked as it arrives. A fleet's copies would not fit into memory.
struct Download {
    static let bytesMin = 16 << 10

    let stamp: MessageStamp
    let qos: QoS
    let packetID: UInt16
    let isRetained: Bool
    /// The part of the payload that has not arrived.
    var rest: Range<Int>
    var isIntact = true
}

/// How the clients of a scenario read: slowly, or large messages in pieces.
extension LoadWorker {
    /// A slow reader's socket must not hide its speed from the broker, so its buffer may not grow.
    func limitReceiveBuffer(_ client: UnsafeMutablePointer<LoadClient>) {
        guard plan.groups[Int(client.pointee.group)].reading != (0, 0),
            let socket = loop.socketDescriptor(of: client.pointee.connection)
        else { return }
        var (bytes, size) = (Int32(0), socklen_t(4))
        guard getsockopt(socket, SOL_SOCKET, SO_RCVBUF, &bytes, &size) == 0 else { return }
        // The kernel doubles the value.
        _ = apus_set_option(socket, SOL_SOCKET, SO_RCVBUF, bytes / 2)
    }

    /// Stops reading for as long as this input should have taken.
    func throttle(_ client: UnsafeMutablePointer<LoadClient>, bytes: Int, packets: Int) {
        let speed = plan.groups[Int(client.pointee.group)].reading
        let seconds = max(
            speed.bytes > 0 ? Double(bytes) / speed.bytes : 0,
            speed.messages > 0 ? Double(packets) / speed.messages : 0)
        guard seconds >= 0.001, client.pointee.phase == .ready else { return }
        loop.pauseReading(client.pointee.connection)
        // A PINGRESP is no progress.
        if bytes > 2 {
            ledger?.noteBacklog(client.pointee, until: loop.now + .seconds(seconds))
            state.pointee.readingUntil = max(
                state.pointee.readingUntil, loop.now + .seconds(seconds))
        }
        _ = loop.schedule(
            at: loop.now + .seconds(seconds), token: Timer.read + UInt64(client - clients))
    }

    func resumeReading(_ client: UnsafeMutablePointer<LoadClient>) {
        if !client.pointee.isStalled { loop.resumeReading(client.pointee.connection) }
    }

    /// `bytes` are the start of a packet of `size` bytes. Returns how many it has consumed.
    func beginDownload(
        _ client: UnsafeMutablePointer<LoadClient>, _ bytes: UnsafeMutableRawBufferPointer,
        size: Int
    ) -> Int {
        guard let ledger, bytes[0] >> 4 == 3, let qos = QoS(rawValue: bytes[0] >> 1 & 3) else {
            return 0
        }
        var at = 1
        func byte() -> Int {
            at += 1
            return at <= bytes.count ? Int(bytes[at - 1]) : 0
        }
        func length() -> Int {
            var value = 0
            for shift in [0, 7, 14, 21] {
                let next = byte()
                value |= (next & 127) << shift
                if next < 128 { break }
            }
            return value
        }
        _ = length()
        let topicBytes = byte() << 8 | byte()
        at += topicBytes
        let packetID = qos == .atMostOnce ? 0 : byte() << 8 | byte()
        let propertyBytes = version(client) == .v5 ? length() : 0
        at += propertyBytes
        guard at < bytes.count, let stamp = binaryStamp(.init(rebasing: bytes[at...])),
            ledger.payloadBytes(of: stamp.stream) == size - at
        else { return 0 }
        state.pointee.downloads[client - clients] = Download(
            stamp: stamp, qos: qos, packetID: UInt16(packetID), isRetained: bytes[0] & 1 == 1,
            rest: MessageStamp.size..<size - at)
        at += MessageStamp.size
        return at + continueDownload(client, .init(rebasing: bytes[at...]))
    }

    /// Returns how many of the bytes belong to the client's download.
    func continueDownload(
        _ client: UnsafeMutablePointer<LoadClient>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        guard var download = state.pointee.downloads[client - clients],
            let start = bytes.baseAddress
        else { return 0 }
        let count = min(download.rest.count, bytes.count)
        if memcmp(start, filling + download.rest.lowerBound, count) != 0 {
            download.isIntact = false
        }
        download.rest.removeFirst(count)
        ledger?.noteBacklog(client.pointee, until: loop.now)
        state.pointee.counters.downloadedBytes += UInt64(count)
        state.pointee.downloads[client - clients] = download.rest.isEmpty ? nil : download
        if download.rest.isEmpty, accept(client, download.qos, download.packetID) {
            record(
                client, download.stamp, isIntact: download.isIntact,
                isRetained: download.isRetained, clock)
        }
        return count
    }
}
