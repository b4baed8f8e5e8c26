extension MachineRead {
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
