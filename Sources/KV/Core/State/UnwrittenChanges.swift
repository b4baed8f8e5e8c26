import Base

/// The changes to a range that the state store may not have yet. Any thread may read them.
package struct UnwrittenChanges: Sendable {
    private let store: StoreKind
    /// The checkpoint that was being written. It also has the rows of other ranges.
    var checkpoint: Checkpoint?
    /// The changes since then: key bytes32, has value u8, value bytes32.
    private let latest: [UInt8]

    /// Copies the changes of a range that no checkpoint has begun to write.
    package init(of range: RangeDescriptor, in layer: LayeredEngine, after checkpoint: Checkpoint?)
    {
        store = range.id.store
        self.checkpoint = checkpoint
        latest = layer.copyChanges(range.bounds)
    }

    /// Passes each stored key, and a function that copies its value or returns nil for a deletion.
    /// A later change of the same key comes later.
    func forEach(_ body: (_ key: [UInt8], _ value: () -> [UInt8]?) -> Void) {
        checkpoint?.forEachRow { key, value in body(key.array) { value.map { Array($0) } } }
        let latest = latest
        let bytes = latest.span.bytes
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            while !reader.isAtEnd {
                let key = [store.rawValue] + bytes.array(try reader.takeLengthPrefixed32(bytes))
                let hasValue = try reader.readUInt8(bytes) != 0
                let value = hasValue ? bytes.array(try reader.takeLengthPrefixed32(bytes)) : nil
                body(key) { value }
            }
        } catch {
            invariantFailed("the changes of \(store) cannot be read back")
        }
    }
}
