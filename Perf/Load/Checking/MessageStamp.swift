import Base

/// The first 16 bytes of every payload. They identify the sender and the message, and hold the
/// intended send time.
///
/// ```
///   intended time, boot clock ns (8) | sequence (4) | run tag (1) stream (3)
/// ```
/// The tag is derived from the seed. Together with the time, it distinguishes this run's messages
/// from those left behind by other runs. Shards derive the tag from their run's ID, and shift the
/// time to a common clock: see `RunClock`.
struct MessageStamp: Equatable {
    static let size = 16
    static let streamsMax = 1 << 24

    var intended: UInt64
    var sequence: UInt32
    var stream: UInt32
    var tag: UInt8

    func write(to destination: UnsafeMutableRawPointer) {
        destination.storeBytes(of: intended.littleEndian, as: UInt64.self)
        destination.storeBytes(of: sequence.littleEndian, toByteOffset: 8, as: UInt32.self)
        let word = stream | UInt32(tag) << 24
        destination.storeBytes(of: word.littleEndian, toByteOffset: 12, as: UInt32.self)
    }

    /// Reads a stamp from memory of at least `size` bytes.
    init(_ position: UnsafeRawPointer) {
        intended = UInt64(littleEndian: position.loadUnaligned(as: UInt64.self))
        sequence = UInt32(
            littleEndian: position.loadUnaligned(fromByteOffset: 8, as: UInt32.self))
        let word = UInt32(
            littleEndian: position.loadUnaligned(fromByteOffset: 12, as: UInt32.self))
        stream = word & 0xFF_FFFF
        tag = UInt8(word >> 24)
    }

    init(intended: UInt64, sequence: UInt32, stream: UInt32, tag: UInt8) {
        self.intended = intended
        self.sequence = sequence
        self.stream = stream
        self.tag = tag
    }

    static func tag(seed: UInt64) -> UInt8 {
        var random = SeededRandom(seed: seed)
        return UInt8(truncatingIfNeeded: random.next())
    }

    /// Never the tag of a run without shards that has the same seed.
    static func tag(seed: UInt64, run: String) -> UInt8 {
        tag(seed: seed) ^ UInt8(BucketHash.hash(Array(run.utf8)) % 255 + 1)
    }

    /// The payload bytes that follow the stamp. They are the same in every message.
    static func filling(_ count: Int, seed: UInt64) -> [UInt8] {
        var random = SeededRandom(seed: seed &+ 1)
        return (0..<max(count, size)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
    }
}
