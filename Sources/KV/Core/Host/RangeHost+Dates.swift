import Base

/// Tells an inbox range the date, so that its machine needs no clock to keep an appointment.
///
/// From `ClusterVersion.definitions` on, a `due` item may hold the *date offset*: the milliseconds
/// from the range time to the wall time. No date is due in an item without one.
/// ```
///   date offset i64 | the range time at which it was measured u64
/// ```
extension RangeHost {
    /// The offset is renewed when it is off by more milliseconds than this. A date is stored that
    /// much later, so that it is never early.
    package static var dateErrorMax: UInt64 { 100 }
    /// How often, in milliseconds, a leader with dates looks for a step of the system clock.
    private static var dateReviewInterval: Int64 { 500 }

    /// Milliseconds. An item is stamped a turn after it is made. If it seems to be much later, the
    /// range time has leapt over a downtime in between, and the offset is wrong by as much.
    private static var dateOffsetAgeMax: Int64 { 1_000 }

    func proposeDueItem(for replica: RangeReplica) {
        let (offset, time) = (dateOffset(of: replica), time(of: replica))
        enqueue(.due, from: address, replica) { writer in
            guard let offset else { return }
            writer.append(bigEndian: UInt64(bitPattern: offset))
            writer.append(bigEndian: time.milliseconds)
        }
    }

    /// The offset for a leader's next `due` item. Nil while the date needs a confirmation.
    private func dateOffset(of replica: RangeReplica) -> Int64? {
        guard replica.descriptor.id.store == .inbox else { return nil }
        var date = wallTime
        if let clock, replica.members.voters.count > 1 {
            guard let confirmed = clock.reachedByMajority(wallTime, at: now) else { return nil }
            date = confirmed
        } else if clock?.isDateInDoubt == true {
            return nil
        }
        let offset = date.lead(over: time(of: replica))
        guard let known = replica.machine.dateOffset,
            (offset &- known).magnitude <= Self.dateErrorMax
        else { return offset }
        return known
    }

    /// Whether a leader must propose a `due` item only to correct the offset.
    func hasStaleDateOffset(_ replica: RangeReplica) -> Bool {
        replica.machine.mayHoldDates && dateOffset(of: replica) != replica.machine.dateOffset
    }

    func scheduleDateReview(of replica: RangeReplica) {
        guard replica.isLeading, replica.machine.mayHoldDates else { return }
        earliestDue = min(earliestDue, steadyTime.shifted(byMilliseconds: Self.dateReviewInterval))
    }

    func applyDateOffset(_ item: RawSpan, _ reader: inout ByteReader, to replica: RangeReplica) {
        guard let offset = try? reader.readUInt64(item),
            let measuredAt = try? reader.readUInt64(item),
            replica.time.lead(over: WallTime(milliseconds: measuredAt)) <= Self.dateOffsetAgeMax
        else { return replica.machine.setDateOffset(nil) }
        replica.machine.setDateOffset(Int64(bitPattern: offset))
    }
}
