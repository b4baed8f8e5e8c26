/// A machine whose query responses may be cached by workers of other nodes.
package protocol CachedMachine: AnyObject {
    /// Returns the encoded changes since the previous call. Returns nil if they are unknown: on the
    /// first call, and if they exceed `RangeLimits.cacheChangesBytesMax`.
    func takeChanges() -> [UInt8]?
}
