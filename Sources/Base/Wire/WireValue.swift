/// A type that has one encoding in control messages.
///
/// | Type | Encoding | The reader refuses |
/// |---|---|---|
/// | unsigned integer, ID, time | big-endian, in its own size | |
/// | `Int` | u64; a negative one is 0 | |
/// | `Bool` | u8 | more than 1 |
/// | enum with raw bytes | u8 | an unknown case |
/// | `String` | length u16, at most 65,535 bytes of it | invalid UTF-8 |
/// | `Optional` | `Bool`, then the value if there is one | |
/// | `Array`, `Set` | count u32, then the items; those of a set are sorted | |
package protocol WireValue {
    /// Returns any value if the input is invalid, and never traps.
    static func read(from wire: inout Wire) -> Self
    func write(to wire: inout Wire)
}

extension WireValue where Self: FixedWidthInteger & UnsignedInteger {
    private static var width: Wire.Width { Wire.Width(rawValue: bitWidth / 8) ?? .u64 }

    package static func read(from wire: inout Wire) -> Self { Self(wire.readNumber(width)) }
    package func write(to wire: inout Wire) { wire.writeNumber(UInt64(self), Self.width) }
}

extension WireValue where Self: RawRepresentable<UInt8> {
    package static func read(from wire: inout Wire) -> Self {
        if let value = Self(rawValue: wire.read()) { return value }
        wire.require(false)
        for number in 0...UInt8.max { if let value = Self(rawValue: number) { return value } }
        invariantFailed("\(Self.self) has no case")
    }

    package func write(to wire: inout Wire) { rawValue.write(to: &wire) }
}

/// An ID that is encoded as its number.
package protocol WireID: WireValue {
    associatedtype Number: WireValue
    init(_ rawValue: Number)
    var rawValue: Number { get }
}

extension WireID {
    package static func read(from wire: inout Wire) -> Self { Self(Number.read(from: &wire)) }
    package func write(to wire: inout Wire) { rawValue.write(to: &wire) }
}

extension UInt8: WireValue {}
extension UInt16: WireValue {}
extension UInt32: WireValue {}
extension UInt64: WireValue {}
extension StoreKind: WireValue {}
extension ClusterVersion: WireValue {}
extension NodeID: WireID {}
extension WorkerIndex: WireID {}
extension LivenessEpoch: WireID {}
extension OwnerEpoch: WireID {}

extension Int: WireValue {
    package static func read(from wire: inout Wire) -> Int { Int(clamping: wire.readNumber(.u64)) }
    package func write(to wire: inout Wire) { wire.writeNumber(UInt64(clamping: self), .u64) }
}

extension Bool: WireValue {
    package static func read(from wire: inout Wire) -> Bool {
        let byte = wire.readNumber(.u8)
        wire.require(byte <= 1)
        return byte == 1
    }

    package func write(to wire: inout Wire) { wire.writeNumber(self ? 1 : 0, .u8) }
}

extension String: WireValue {
    package static func read(from wire: inout Wire) -> String {
        wire.require(String(validating: wire.bytes16(), as: UTF8.self), or: "")
    }

    package func write(to wire: inout Wire) { Bytes16(Array(utf8.prefix(0xFFFF))).write(to: &wire) }
}

extension Optional: WireValue where Wrapped: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        Bool.read(from: &wire) ? .some(Wrapped.read(from: &wire)) : .none
    }

    package func write(to wire: inout Wire) {
        (self != nil).write(to: &wire)
        self?.write(to: &wire)
    }
}

extension Array: WireValue where Element: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        var items = Self()
        wire.list(&items, .u32)
        return items
    }

    package func write(to wire: inout Wire) {
        var items = self
        wire.list(&items, .u32)
    }
}

extension Set: WireValue where Element: WireValue & Comparable {
    package static func read(from wire: inout Wire) -> Self { Set([Element].read(from: &wire)) }
    package func write(to wire: inout Wire) { sorted().write(to: &wire) }
}

extension WallTime: WireValue {
    package static func read(from wire: inout Wire) -> Self { Self(milliseconds: wire.read()) }
    package func write(to wire: inout Wire) { milliseconds.write(to: &wire) }
}

extension Instant: WireValue {
    package static func read(from wire: inout Wire) -> Self { Self(nanoseconds: wire.read()) }
    package func write(to wire: inout Wire) { nanoseconds.write(to: &wire) }
}

extension NodeRole: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        wire.require(try? Self(code: wire.read()), or: .full)
    }

    package func write(to wire: inout Wire) { code.write(to: &wire) }
}

extension ListenAddress: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        wire.require(Self(String(decoding: wire.bytes16(), as: UTF8.self)), or: .unix(path: ""))
    }

    package func write(to wire: inout Wire) { description.write(to: &wire) }
}

extension WorkerAddress: WireRecord {
    package static var blank: Self { Self(node: NodeID(0), worker: WorkerIndex(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&worker)
    }
}

extension RangeID: WireRecord {
    package static var blank: Self { Self(store: .system, number: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&store)
        wire.field(&number)
    }
}
