/// A state machine's request for stored values.
package struct MachineRead {
    package let token: UInt64
    package let keys: [[UInt8]]
    /// The read may end with the value that reaches this size. The machine then gets only the
    /// values of the first keys, and at least one.
    package let bytesMax: Int

    /// Looks up one key after the other, until the values reach `bytesMax`.
    package static func collect<Failure>(
        _ keys: [[UInt8]], bytesMax: Int, _ lookUp: ([UInt8]) throws(Failure) -> [UInt8]?
    ) throws(Failure) -> [[UInt8]?] {
        var values: [[UInt8]?] = []
        values.reserveCapacity(keys.count)
        var bytes = 0
        for key in keys {
            let value = try lookUp(key)
            bytes += value?.count ?? 0
            values.append(value)
            if bytes >= bytesMax { break }
        }
        return values
    }
}
