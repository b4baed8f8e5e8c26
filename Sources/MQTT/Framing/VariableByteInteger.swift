/// MQTT's variable byte integer: seven bits per byte, low bits first, at most four bytes.
@usableFromInline
package enum VariableByteInteger {
    /// The largest value that four bytes hold.
    @usableFromInline
    package static var maximum: Int { 268_435_455 }

    /// Returns the size of the shortest encoding of `value`.
    @inlinable
    package static func size(of value: Int) -> Int {
        if value < 128 { return 1 }
        if value < 16_384 { return 2 }
        return value < 2_097_152 ? 3 : 4
    }

    /// Writes the shortest encoding and returns its size. `position` must have room for four bytes.
    @inlinable
    package static func write(_ value: Int, to destination: UnsafeMutableRawPointer) -> Int {
        var rest = UInt32(truncatingIfNeeded: value)
        var count = 0
        while rest >= 128 {
            destination.storeBytes(
                of: UInt8(truncatingIfNeeded: rest) | 0x80, toByteOffset: count, as: UInt8.self)
            rest &>>= 7
            count &+= 1
        }
        destination.storeBytes(
            of: UInt8(truncatingIfNeeded: rest), toByteOffset: count, as: UInt8.self)
        return count &+ 1
    }
}
