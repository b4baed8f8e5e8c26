import Base
import MQTT

/// Caches the encoded PUBLISH packets of one fan-out, so that receivers that get the same bytes
/// share one encoding.
///
/// Without a subscription identifier or topic alias, a receiver's packet depends only on protocol
/// version, QoS and retain flag. The packet ID is patched into each copy. Owned by one worker and
/// cleared for each message.
package struct FrameCache: ~Copyable {
    /// The location of a variant's bytes in `bytes`.
    package struct Frame {
        package var offset: Int32 = -1
        package var count: Int32 = 0
        package var packetIDOffset: Int32 = 0
    }

    /// Version (5 or earlier), QoS and retain flag give 2 * 3 * 2 variants, stored in sixteen
    /// slots.
    private static let variantCount = 16

    private let frames: UnsafeMutablePointer<Frame>
    private var used: UInt16 = 0
    package private(set) var bytes = ByteWriter(capacity: 4096)

    package init() {
        frames = .allocate(capacity: Self.variantCount)
        frames.initialize(repeating: Frame(), count: Self.variantCount)
    }

    deinit { frames.deallocate() }

    @inline(__always)
    package static func variant(_ version: ProtocolVersion, _ qos: QoS, retain: Bool) -> Int {
        (version == .v5 ? 8 : 0) | (retain ? 4 : 0) | Int(qos.rawValue)
    }

    @inline(__always)
    package func frame(_ variant: Int) -> Frame? {
        used & (1 << UInt16(variant)) != 0 ? frames[variant] : nil
    }

    /// Encodes a variant with packet id 0.
    package mutating func add(
        _ variant: Int, count: Int, packetIDOffset: Int,
        _ write: (UnsafeMutableRawPointer) -> Void
    ) -> Frame {
        let frame = Frame(
            offset: Int32(bytes.count), count: Int32(count), packetIDOffset: Int32(packetIDOffset))
        bytes.append(count: count, filledBy: write)
        frames[variant] = frame
        used |= 1 << UInt16(variant)
        return frame
    }

    @inline(__always)
    package mutating func removeAll() {
        guard used != 0 else { return }
        used = 0
        bytes.removeAll()
    }
}

/// A temporary pointer to a variant's bytes. They are either in the packet in which the message
/// arrived, or in the frame cache, where they stay valid until it encodes another variant.
struct BorrowedFrame {
    var bytes: UnsafeRawPointer?
    var count = 0
    var packetIDOffset = 0
    /// -1 if no variant has been set yet.
    var variant = -1

    @inline(__always)
    func copy(to destination: UnsafeMutableRawPointer) {
        destination.copyMemory(from: bytes.unsafelyUnwrapped, byteCount: count)
    }
}
