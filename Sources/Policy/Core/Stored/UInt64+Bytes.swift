/// Big-endian conversions for the keys and values of stored records.
extension UInt64 {
    var bigEndianBytes: [UInt8] { withUnsafeBytes(of: bigEndian) { Array($0) } }

    /// Reads the first eight bytes.
    init(bigEndianBytes bytes: ArraySlice<UInt8>) {
        self = bytes.prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
