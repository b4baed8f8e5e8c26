/// Limits for messages with many receivers. Tests and the simulator use smaller values.
package struct FanOutLimits: Sendable {
    /// A message with more receivers than this on one loop is delivered in slices.
    package var receiversAtOnce = 1_024
    /// The number of receivers that sliced messages reach in one turn. Each costs a socket write of
    /// about five microseconds, and input that arrives in the meantime waits for two turns.
    package var slice = 256
    /// The maximum total size of waiting sliced messages and their receiver lists.
    package var bytesMax = 64 << 20
    /// The target maximum number of deliveries caused by the input of one turn, which is a few
    /// milliseconds of work. After a turn that exceeds it, each connection gets a smaller input
    /// quota.
    package var turnDeliveries = 32_768
    /// A message for more persistent sessions or shared groups than this goes to them in slices of
    /// this size. One turn starts slices until it has reached this many of them.
    package var storedSlice = 256
    /// The queue entries that one tenant's inserts may have in progress on a worker. Each
    /// `WorkerLimits.storedBytesPerEntry` of their commands count as one more entry.
    package var storedWindow = 512
    /// The maximum total size of the messages that wait for slices, and of their route plans.
    package var storedBytesMax = 256 << 20
    /// A message whose insert commands exceed this total size is proposed in steps of half of it.
    /// Small messages wait behind such a command in its range, and should not do so in all ranges.
    package var storedCopyBytesMax = 16 << 20
    package var deduplication = DeduplicationLimits()

    package init() {}
}
