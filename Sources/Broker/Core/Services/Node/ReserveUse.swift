/// What the copies of a message may take of the `DiskReserve`.
enum ReserveUse {
    /// Its tenant's share of the disk decides.
    case unused
    /// It is queued although its tenant has no room on the disk.
    case granted
    /// It is queued nowhere.
    case denied
}
