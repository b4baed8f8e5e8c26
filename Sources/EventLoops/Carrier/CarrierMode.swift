/// Whether one thread may run all loops of a group: see `Carrier`.
package enum CarrierMode: Sendable {
    case never
    /// While the load is light.
    case automatic
    /// For a few milliseconds at a time, whatever the load. This tests the hand-over.
    case alternating
}
