/// The limits of ranges that state machines need. `KV` adds those of lanes, clients and hosts.
@usableFromInline
package enum RangeLimits {
    /// The number of pending reads of one range above which reads for session owners are deferred.
    @inlinable package static var openReadsMax: Int { 4_096 }
    /// A buffer that has grown beyond this size is freed once it is empty.
    @inlinable package static var keptBytesMax: Int { 1 << 20 }
    /// The most bytes of changes in one `CacheInvalidation`. A larger entry clears the caches.
    @inlinable package static var cacheChangesBytesMax: Int { 64 << 10 }
}
