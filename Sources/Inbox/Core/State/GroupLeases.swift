import Base
import RangeAPI

/// The online members of a shared group and the entries leased to them. This state exists only on
/// the leader and is not replicated.
///
/// A member refuses an entry that it may not read, and is not offered it again until its rules or
/// its connection change. A revoked member is offered an entry only if no other online member can
/// still accept it. An entry that all online members have refused stays in the queue, unless
/// `takeUnreadable` returns it. `DeliveryFailures` tells which entries need a smaller window.
final class GroupLeases {
    /// A member that is online.
    struct Member {
        /// The name under which the member joined.
        let name: [UInt8]
        let nameHash: UInt64
        /// Empty until the member has renewed its credit while it had leases.
        var clientID: [UInt8] = []
        let address: WorkerAddress
        /// The token of the member's connection, unique within its worker.
        let token: UInt64
        /// Determines which of two connections of the same member is newer.
        let ownerEpoch: OwnerEpoch
        /// The number of unacknowledged messages that the member may hold.
        var credit: Int
        /// The sequence numbers of the messages leased to the member.
        var held: [UInt64] = []
        /// The total size of those messages' records, in bytes.
        var heldBytes = 0
        /// The epoch of the fence that was being swept for the member's node when the member came
        /// online. The member belongs to a later epoch.
        var fenced: LivenessEpoch
        /// From the member's latest `GroupMemberAccess`.
        var level = GroupMemberAccess.Level.full
        var revision: UInt32 = 0
        /// The queued entries that the member may not read.
        var refused: Set<UInt64> = []
        var tag = MemberTag.none
        /// The oldest entry with its tag that was passed over because it had no room.
        var firstPassed = UInt64.max
        /// Higher for a member that came online later.
        var serial: UInt64 = 0
        /// It gets no entry until it holds none, because of the window of a suspect entry.
        var isIsolating = false
        /// The smallest window of the suspects that it has got since it last held nothing.
        var window = Int32.max
        /// How often it has repeated its credit since the first of `held` became the first.
        var renewals = 0
        /// Its leases that have ended in the current second of `runs`, and in the one before it.
        var ended: UInt32 = 0
        var endedBefore: UInt32 = 0

        /// A large credit is of use only if the limit on bytes grows with it.
        private static var bytesPerCredit: Int { 4 << 10 }

        var room: Int {
            heldBytes < max(InboxLimits.groupLeaseBytesPerMember, credit * Self.bytesPerCredit)
                && !isIsolating
                && refused.count < InboxLimits.groupRefusalsPerMember ? credit - held.count : 0
        }

        /// How long the first of `held` has been the first. A renewal may have come at once.
        var waitedSeconds: Int { (renewals - 1) * InboxLimits.groupCreditSeconds }
        var isStuck: Bool { waitedSeconds >= InboxLimits.groupStuckSeconds }
    }

    /// Who can accept an entry now.
    enum Candidate {
        case member(Int)
        /// No member has room. Later entries must wait too.
        case wait
        /// The members with room have refused this entry. Later entries may pass it.
        case skip
    }

    /// The members in the order in which they came online, except that removing one moves the last
    /// member into its slot.
    private(set) var members: [Member] = []
    /// The index in `members` for each name. Used only for lookups and never iterated.
    private var positions: [ByteKey: Int] = [:]
    /// The number of members that can accept another message.
    private var withRoom = 0
    /// For each leased entry, the name of its holder and its size in bytes. Used only for lookups
    /// and never iterated.
    private var holders: [UInt64: (name: [UInt8], byteCount: Int, tag: MemberTag)] = [:]
    /// Entries before this sequence number are leased, or are waiting for the member that has taken
    /// them.
    var nextUnleased: UInt64 = 0
    var isReading = false
    /// The `ShortcutQuery.rate` of each worker whose messages bypass the queue.
    var directRates: [WorkerAddress: UInt64] = [:]
    /// The round-robin position for messages that are not stored.
    private var turn = 0
    /// The position after the member that got the latest lease.
    private var leaseTurn = 0
    private var runs = LeaseRuns()
    /// An ordered group fills one member after the other, to keep a publisher's messages together.
    private let isOrdered: Bool
    /// Whether any online member has less than full access.
    private var isRestricted = false
    /// The oldest entry that was skipped because the members that may read it had no room.
    private var firstSkipped = UInt64.max
    /// The refused entries that `takeUnreadable` has not examined yet.
    private var unexamined: [UInt64] = []
    /// The entries whose removal has been proposed. Never iterated.
    private var discarded: Set<UInt64> = []
    /// The tags of the members that are not online, with `none` for clean ones; nil if outdated.
    private var absent: Set<MemberTag>?
    /// Whether an entry was passed over because its member is not online.
    private var hasPassedAbsent = false
    /// The member that gets the entries of members that have left, and the newest of these.
    private var successor: (name: [UInt8], through: UInt64)?
    private var keys = GroupKeys()
    /// The newest of the `DeclaredGroup.barriers` before which all entries are done.
    private var passedBarrier: UInt64 = 0
    /// The members that hold entries from an earlier leader. Never iterated.
    private var claims: [UInt64: [UInt8]] = [:]
    private(set) var failures = DeliveryFailures()
    private var lastSerial: UInt64 = 0
    /// The renewals of credit in this round. A round ends when there are as many as members.
    private var renewalsInRound = 0

    init(isOrdered: Bool) { self.isOrdered = isOrdered }

    var leasedCount: Int { holders.count }

    /// Whether a member is online whose subscription has not been revoked.
    var hasReader: Bool { members.contains { $0.level != .revoked } }

    /// Returns the next online member in round-robin order, for a message that is not stored. Only
    /// the members with the most access take turns. Returns nil if no member is online.
    func nextOnline(for key: MemberTag) -> Member? {
        guard !members.isEmpty else { return nil }
        let level = isRestricted ? members.lazy.map(\.level.rawValue).min() : nil
        if key.isKey {
            let isEligible = level.map { level in
                { (at: Int) in self.members[at].level.rawValue == level }
            }
            return keys.member(for: key, among: members, isEligible).map { members[$0] }
        }
        repeat {
            turn = (turn + 1) % members.count
        } while level != nil && members[turn].level.rawValue != level
        return members[turn]
    }

    /// Position of a member, if it is online.
    func position(of name: [UInt8]) -> Int? { positions[ByteKey(name)] }

    func setClientID(_ clientID: [UInt8], of name: [UInt8]) {
        if let at = position(of: name) { members[at].clientID = clientID }
    }

    func isLeased(_ sequence: UInt64) -> Bool {
        holders[sequence] != nil || !discarded.isEmpty && discarded.contains(sequence)
    }

    func holder(of sequence: UInt64) -> Member? {
        guard let holder = holders[sequence], let at = positions[ByteKey(holder.name)] else {
            return nil
        }
        return members[at]
    }

    private func change(_ at: Int, _ body: (inout Member) -> Void) {
        let hadRoom = members[at].room > 0
        body(&members[at])
        guard hadRoom != (members[at].room > 0) else { return }
        withRoom += hadRoom ? -1 : 1
        if !hadRoom { (nextUnleased, firstSkipped) = (min(nextUnleased, firstSkipped), .max) }
    }

    func advanceRuns(to time: WallTime) {
        guard runs.advance(to: time) else { return }
        for at in members.indices {
            members[at].endedBefore = members[at].ended
            members[at].ended = 0
        }
    }

    func lease(_ entry: SessionQueue.Entry, to member: Int) {
        let byteCount = Int(entry.byteCount)
        holders[entry.sequence] = (members[member].name, byteCount, entry.member)
        if entry.member.isKey { keys.hold(entry.member, at: members[member].name) }
        if !claims.isEmpty { claims[entry.sequence] = nil }
        runs.recordLease(
            isSameMember: leaseTurn == member + 1, members: members.count,
            memberRate: Int(members[member].endedBefore))
        leaseTurn = member + 1
        if failures.affectsLeases { narrowWindow(of: member, for: entry) }
        change(member) {
            $0.held.append(entry.sequence)
            $0.heldBytes += byteCount
        }
    }

    func end(_ sequence: UInt64) {
        guard let holder = holders.removeValue(forKey: sequence),
            let at = positions[ByteKey(holder.name)]
        else { return }
        if holder.tag.isKey { nextUnleased = min(nextUnleased, keys.release(holder.tag)) }
        change(at) { member in
            if member.held.first == sequence { member.renewals = 0 }
            if let held = member.held.firstIndex(of: sequence) { member.held.remove(at: held) }
            if member.held.isEmpty { member.isIsolating = false }
            member.heldBytes -= holder.byteCount
            member.ended &+= 1
        }
    }

    /// Ends the lease of an entry that was acknowledged or no longer exists, and its refusals.
    func forget(_ sequence: UInt64) {
        if holders[sequence] != nil { runs.recordFinished() }
        end(sequence)
        if !discarded.isEmpty { discarded.remove(sequence) }
        if !claims.isEmpty { claims[sequence] = nil }
        guard isRestricted else { return }
        for at in members.indices where members[at].refused.contains(sequence) {
            change(at) { $0.refused.remove(sequence) }
        }
    }

    /// Cancels the lease of an entry that did not reach its member, so that the entry is leased
    /// again.
    func cancelLease(_ sequence: UInt64) {
        end(sequence)
        nextUnleased = min(nextUnleased, sequence)
    }

    /// Records that a member is online with the given credit. This replaces an earlier connection
    /// of the same member. `isQueued` tells whether an entry still exists.
    func grant(
        _ credit: Int, to name: [UInt8], _ address: WorkerAddress, token: UInt64,
        ownerEpoch: OwnerEpoch, fenced: LivenessEpoch, isQueued: (UInt64) -> Bool
    ) {
        if let at = positions[ByteKey(name)] {
            if members[at].address == address, members[at].token == token {
                if credit <= members[at].credit { recordRenewal(by: at, isQueued) }
                return change(at) { $0.credit = credit }
            }
            if ownerEpoch < members[at].ownerEpoch { return }
            remove(name)
        }
        failures.memberConnected(isQueued: isQueued)
        membersChanged()
        positions[ByteKey(name)] = members.count
        lastSerial += 1
        members.append(
            Member(
                name: name, nameHash: BucketHash.hash(name), address: address, token: token,
                ownerEpoch: ownerEpoch, credit: credit,
                fenced: fenced, serial: lastSerial))
        if credit > 0 { withRoom += 1 }
        // Rescan from the start, because entries that this member has taken may have been skipped.
        nextUnleased = 0
    }

    /// Removes the member of a closed connection, unless a newer connection has replaced it. Its
    /// leased entries become available to other members.
    func remove(_ address: WorkerAddress, token: UInt64) {
        guard let gone = members.first(where: { $0.address == address && $0.token == token }) else {
            return
        }
        remove(gone.name)
    }

    /// Removes a member. Its leased entries become available to other members. With `isBlameless`,
    /// they cannot be the cause.
    func remove(_ name: [UInt8], isBlameless: Bool = false) {
        defer { examineRefusals() }
        membersChanged()
        guard let at = positions.removeValue(forKey: ByteKey(name)) else { return }
        let gone = members[at]
        let last = members.removeLast()
        if at < members.count {
            members[at] = last
            positions[ByteKey(last.name)] = at
        }
        if gone.room > 0 { withRoom -= 1 }
        nextUnleased = min(nextUnleased, gone.firstPassed)
        // Members that connect only briefly end no round.
        retryHeldIfIdle()
        for sequence in gone.held {
            CoverageMark.leaseReturned.reach()
            let tag = holders.removeValue(forKey: sequence)?.tag ?? .none
            if tag.isKey { _ = keys.release(tag) }
            if !isBlameless {
                failures.recordReturn(sequence, key: tag, among: gone.held)
            }
            nextUnleased = min(nextUnleased, sequence)
        }
    }

    /// After a member has gone, the others may all have refused entries that were waiting for it.
    func examineRefusals() {
        guard isRestricted else { return }
        unexamined = members.first?.refused.sorted() ?? []
        accessChanged()
    }

    /// Marks the persistent members on a fenced node as offline. They remain members of the group.
    /// Transient members are removed from the group separately.
    func removeStored(lostWith fence: InboxFence) {
        directRates = directRates.filter { $0.key.node != fence.node }
        let lost = members.filter {
            $0.address.node == fence.node && $0.fenced < fence.epoch && InboxMember($0.name) == nil
        }
        for member in lost { remove(member.name, isBlameless: true) }
    }

    // MARK: Entries for one member

    func setTag(_ tag: MemberTag, of name: [UInt8]) {
        guard let at = positions[ByteKey(name)], members[at].tag != tag else { return }
        members[at].tag = tag
        reviewAbsent()
    }

    func membersChanged() {
        absent = nil
        reviewAbsent()
        reassignKeys()
        if failures.affectsLeases { nextUnleased = 0 }
    }

    private func reassignKeys() {
        guard keys.isInUse else { return }
        keys.membersChanged()
        nextUnleased = 0
        for at in members.indices { members[at].firstPassed = .max }
    }

    /// Has these entries leased to the member again, which knows that it has them.
    func claim(_ sequences: [UInt64], for name: [UInt8]) {
        for sequence in sequences where !isLeased(sequence) { claims[sequence] = name }
    }

    /// Tells a new leader how recently a member has had an entry; see `GroupKeys.recordEarlier`.
    func recordEarlierLease(_ sequence: UInt64, of name: [UInt8]) {
        if keys.recordEarlier(sequence, at: name) { reassignKeys() }
    }

    /// Whether an entry must wait for those of an earlier strategy.
    func waits(_ sequence: UInt64, at barriers: [UInt64]) -> Bool {
        guard let barrier = barriers.last(where: { $0 <= sequence }), barrier > passedBarrier else {
            return false
        }
        guard holders.isEmpty, !failures.hasStages, members.allSatisfy({ $0.firstPassed == .max })
        else { return true }
        passedBarrier = barrier
        return false
    }

    /// Has the entries that wait for absent members examined again.
    func reviewAbsent() {
        if hasPassedAbsent {
            nextUnleased = 0
            hasPassedAbsent = false
        }
    }

    /// An entry with a tag waits for that member, unless the member has left or may not read it.
    /// `awaited` has the names of all members, or is nil if no entry may wait for an absent one.
    func candidate(for entry: SessionQueue.Entry, awaited: @autoclosure () -> [[UInt8]]?)
        -> Candidate
    {
        if !claims.isEmpty, let name = claims[entry.sequence], let at = positions[ByteKey(name)] {
            return .member(at)
        }
        if failures.affectsLeases, !entry.member.isKey, let own = candidate(forSuspect: entry) {
            return own
        }
        guard entry.member != .none, withRoom > 0 else { return candidate(for: entry.sequence) }
        if entry.member.isKey {
            return member(forKeyOf: entry).map { candidate($0, for: entry) } ?? .skip
        }
        guard let at = members.firstIndex(where: { $0.tag == entry.member }) else {
            guard let names = awaited() else { return candidate(for: entry.sequence) }
            guard isAbsent(entry.member, among: names) else { return candidate(forOrphan: entry) }
            hasPassedAbsent = true
            return .skip
        }
        guard mayRead(entry, at) else { return candidate(for: entry.sequence) }
        // Its publisher may have been that of a member that has left.
        if let busy = busySuccessor(), busy != at { return .wait }
        return candidate(at, for: entry)
    }

    /// Entries name no publisher, so those of a member that has left go to one member at a time.
    private func candidate(forOrphan entry: SessionQueue.Entry) -> Candidate {
        var chosen = candidate(for: entry.sequence)
        if let at = busySuccessor(), mayRead(entry, at) {
            chosen = members[at].room > 0 ? .member(at) : .wait
        }
        if case .member(let at) = chosen { successor = (members[at].name, entry.sequence) }
        return chosen
    }

    /// The position of the `successor` while it works on such entries.
    private func busySuccessor() -> Int? {
        guard let (name, through) = successor else { return nil }
        if let at = position(of: name), !members[at].isStuck,
            members[at].held.contains(where: { $0 <= through })
        {
            return at
        }
        successor = nil
        return nil
    }

    /// Nil if all members have refused the entry, or if its key waits.
    private func member(forKeyOf entry: SessionQueue.Entry) -> Int? {
        switch failures.stage(of: entry) {
        case .waiting, .failed, .held: return nil
        case .lastDelivery: if let newest = newestReader(of: entry) { return newest }
        case nil: break
        }
        // The usual member is cached, and is also the best of any subset that has it.
        let usual = keys.member(for: entry.member, among: members, nil)
        guard isRestricted, let usual, !mayRead(entry, usual) else { return usual }
        return keys.member(for: entry.member, among: members) { self.mayRead(entry, $0) }
            ?? members.firstIndex { !$0.refused.contains(entry.sequence) }
    }

    private func candidate(_ at: Int, for entry: SessionQueue.Entry) -> Candidate {
        guard keys.admits(entry, to: members[at].name) else { return .skip }
        if entry.sequence < members[at].firstPassed, makeRoom(for: entry, at) { return .member(at) }
        members[at].firstPassed = min(members[at].firstPassed, entry.sequence)
        return .skip
    }

    private func mayRead(_ entry: SessionQueue.Entry, _ at: Int) -> Bool {
        members[at].level != .revoked && !members[at].refused.contains(entry.sequence)
            && members[at].refused.count < InboxLimits.groupRefusalsPerMember
    }

    private func isAbsent(_ tag: MemberTag, among names: [[UInt8]]) -> Bool {
        // Just after an upgrade, a member has not sent its tag yet.
        if members.contains(where: { $0.tag == .none }) { return true }
        if absent == nil {
            absent = Set(
                names.filter { positions[ByteKey($0)] == nil }.map { MemberTag(memberName: $0) })
        }
        return absent?.contains(tag.isStored ? tag : .none) == true
    }

    /// Offers the members that have room again the entries that were passed over, in order.
    /// `offer` returns false if it can take no more.
    func catchUp(
        in queue: SessionQueue, hasTaker: (UInt64) -> Bool,
        offer: (SessionQueue.Entry, _ member: Int) -> Bool
    ) {
        guard isOrdered || keys.isInUse else { return }
        for at in members.indices where members[at].firstPassed != .max && members[at].room > 0 {
            let rest = queue.entries[queue.firstIndex(atOrAfter: members[at].firstPassed)...]
            members[at].firstPassed = .max
            for entry in rest {
                guard entry.sequence < nextUnleased else { break }
                guard !entry.isRemoved, !entry.isReleased || !hasTaker(entry.sequence),
                    entry.member != .none,
                    entry.member.isKey
                        ? member(forKeyOf: entry) == at
                        : entry.member == members[at].tag && mayRead(entry, at),
                    !isLeased(entry.sequence), keys.admits(entry, to: members[at].name)
                else { continue }
                if makeRoom(for: entry, at), offer(entry, at) { continue }
                members[at].firstPassed = entry.sequence
                break
            }
        }
    }

    // MARK: Entries that fail

    /// Call it before the entry is added to those that the member holds.
    private func narrowWindow(of at: Int, for entry: SessionQueue.Entry) {
        let window = Int32(clamping: failures.window(of: entry.sequence) ?? .max)
        change(at) {
            $0.window = $0.held.isEmpty ? window : min($0.window, window)
            if $0.held.count + 1 >= $0.window { $0.isIsolating = true }
        }
    }

    private func retryHeldIfIdle() {
        if holders.isEmpty, failures.retryHeld() { examineAllAgain() }
    }

    /// Whether the member can take the entry now. If the entry's window is full, the member gets no
    /// others until it has finished those that it holds.
    private func makeRoom(for entry: SessionQueue.Entry, _ at: Int) -> Bool {
        guard members[at].room > 0 else { return false }
        guard failures.affectsLeases, let window = failures.window(of: entry.sequence),
            members[at].held.count >= window
        else {
            return true
        }
        change(at) { $0.isIsolating = true }
        return false
    }

    /// Chooses for an entry without a key. Returns nil if the usual choice applies.
    private func candidate(forSuspect entry: SessionQueue.Entry) -> Candidate? {
        var chosen: Int?
        switch failures.stage(of: entry) {
        case .waiting, .failed, .held: return .skip
        case .lastDelivery: chosen = newestReader(of: entry)
        case nil:
            guard failures.window(of: entry.sequence) != nil else { return nil }
            chosen = members.indices.first { members[$0].held.isEmpty && mayRead(entry, $0) }
        }
        if chosen == nil {
            let usual = candidate(for: entry.sequence)
            guard case .member(let at) = usual else { return usual }
            chosen = at
        }
        if let chosen, makeRoom(for: entry, chosen) { return .member(chosen) }
        firstSkipped = min(firstSkipped, entry.sequence)
        return .skip
    }

    private func newestReader(of entry: SessionQueue.Entry) -> Int? {
        members.indices.filter { mayRead(entry, $0) }.max {
            members[$0].serial < members[$1].serial
        }
    }

    private func examineAllAgain() {
        reassignKeys()
        nextUnleased = 0
    }

    /// A range has no clock while its log is idle, so the members' periodic credit measures time.
    private func recordRenewal(by at: Int, _ isQueued: (UInt64) -> Bool) {
        if !members[at].held.isEmpty { members[at].renewals += 1 }
        renewalsInRound += 1
        guard renewalsInRound >= members.count else { return }
        renewalsInRound = 0
        if failures.affectsLeases { examineAllAgain() }
        failures.roundEnded(isQueued: isQueued)
        retryHeldIfIdle()
    }

    func setDeliveriesMax(_ count: Int) {
        guard count != failures.deliveriesMax else { return }
        failures.setDeliveriesMax(count)
        examineAllAgain()
    }

    /// The entry's lease must have ended. Without a limit on deliveries, it is leased again.
    func reject(_ sequence: UInt64) {
        failures.recordRejection(sequence)
        if failures.deliveriesMax == 0 { nextUnleased = min(nextUnleased, sequence) }
    }

    func confirmFailure(of sequence: UInt64) { failures.confirmFailure(of: sequence) }

    /// Call it for an entry that leaves the queue.
    func forgetFailures(of sequence: UInt64, isAccepted: Bool) {
        if !failures.isEmpty, failures.forget(sequence, isAccepted: isAccepted) {
            examineAllAgain()
        }
    }

    /// The entry that keeps returning, or else the one that a member has held for longest.
    func blocker(isQueued: (UInt64) -> Bool) -> GroupState.Message? {
        if let returning = failures.mostReturned(isQueued: isQueued) { return returning }
        let held = members.compactMap { member -> GroupState.Message? in
            guard member.isStuck, let first = member.held.first, isQueued(first)
            else { return nil }
            let deliveries = failures.returnCount(of: first) + 1
            return GroupState.Message(
                first, .unacknowledged, deliveries: deliveries, seconds: member.waitedSeconds)
        }
        return held.max { ($0.seconds, $1.sequence) < ($1.seconds, $0.sequence) }
    }

    // MARK: Choosing a member

    private func candidate(for sequence: UInt64) -> Candidate {
        guard withRoom > 0 else { return .wait }
        guard isRestricted else { return best { _ in true }.map { .member($0) } ?? .wait }
        func mayRead(_ at: Int) -> Bool { !members[at].refused.contains(sequence) }
        let skipsRevoked = members.indices.contains { members[$0].level != .revoked && mayRead($0) }
        if let at = best(where: { mayRead($0) && !(skipsRevoked && members[$0].level == .revoked) })
        {
            return .member(at)
        }
        if members.indices.allSatisfy(mayRead) { return .wait }
        if members.indices.contains(where: mayRead) { firstSkipped = min(firstSkipped, sequence) }
        return .skip
    }

    /// The index of the member that holds the fewest messages, among the next few eligible ones
    /// with room. Members that hold equally many take turns. Free credit would be no measure,
    /// because the credit of a member grows with the messages that it gets.
    private func best(where isEligible: (Int) -> Bool) -> Int? {
        func accepts(_ at: Int) -> Bool { members[at].room > 0 && isEligible(at) }
        if isOrdered { return members.indices.first(where: accepts) }
        if runs.left > 0, leaseTurn <= members.count, accepts(leaseTurn - 1) {
            return leaseTurn - 1
        }
        var best: Int?
        var fewest = Int.max
        var choicesLeft = min(withRoom, InboxLimits.groupChoices)
        for step in members.indices {
            let at = (leaseTurn + step) % members.count
            guard accepts(at) else { continue }
            if members[at].held.count < fewest {
                best = at
                fewest = members[at].held.count
            }
            choicesLeft -= 1
            if fewest == 0 || choicesLeft == 0 { break }
        }
        return best
    }

    // MARK: Entries that members may not read

    /// Records what a credit message says about its member's access, and cancels the leases that
    /// the member refuses. `isQueued` tells whether an entry still exists.
    func recordAccess(
        _ credit: GroupCreditMessage, from address: WorkerAddress, isQueued: (UInt64) -> Bool
    ) {
        guard isRestricted || credit.access != nil else { return }
        guard let at = positions[ByteKey(credit.member)], members[at].address == address,
            members[at].token == credit.connectionToken
        else { return }
        let access = credit.access ?? GroupMemberAccess()
        if access.level != members[at].level || access.revision != members[at].revision {
            change(at) {
                ($0.level, $0.revision) = (access.level, access.revision)
                $0.refused = []
            }
            accessChanged()
        }
        // Expired entries leave the queue without an acknowledgement.
        if access.refused.isEmpty { change(at) { $0.refused = $0.refused.filter(isQueued) } }
        for sequence in access.refused where holders[sequence]?.name == credit.member {
            cancelLease(sequence)
            // The member refused this entry under rules that it no longer has.
            guard access.level != .full else { continue }
            change(at) { $0.refused.insert(sequence) }
            unexamined.append(sequence)
            CoverageMark.leaseRefused.reach()
        }
    }

    private func accessChanged() {
        isRestricted = members.contains { $0.level != .full }
        examineAllAgain()
    }

    /// Returns the refused entries that the caller must drop, and never leases them again:
    /// - Those that all `memberCount` members have refused, unless every member is revoked. The
    ///   queue of such a group waits for a reader, as it does while all members are offline.
    /// - Those that all online members have refused, beyond `InboxLimits.groupUnreadableMax`.
    /// - Those that their `taker` has refused, because no other member may get them.
    func takeUnreadable(memberCount: Int, taker: (UInt64) -> [UInt8]?) -> [UInt64] {
        guard !unexamined.isEmpty else { return [] }
        let sequences = unexamined
        unexamined = []
        let reader = members.firstIndex { $0.level != .revoked }
        return sequences.filter { sequence in
            if let name = taker(sequence) {
                guard let at = positions[ByteKey(name)], members[at].refused.contains(sequence)
                else {
                    return false
                }
            } else {
                guard let reader, members.allSatisfy({ $0.refused.contains(sequence) }),
                    members.count >= memberCount
                        || members[reader].refused.count > InboxLimits.groupUnreadableMax
                else { return false }
            }
            forget(sequence)
            discarded.insert(sequence)
            return true
        }
    }

    func checkInvariants(_ findings: inout Findings) {
        findings.expectCount(withRoom, is: members.count { $0.room > 0 }, "members with room")
        findings.expectCount(positions.count, is: members.count, "online members")
        findings.expectCount(holders.count, is: members.reduce(0) { $0 + $1.held.count }, "leases")
        for (at, member) in members.enumerated() {
            findings.expect(position(of: member.name) == at, "A member has a wrong position.")
            findings.expect(
                member.held.allSatisfy { holders[$0]?.name == member.name },
                "A member holds an entry that is not leased to it.")
            let bytes = member.held.reduce(0) { $0 + (holders[$1]?.byteCount ?? 0) }
            findings.expectCount(member.heldBytes, is: bytes, "a member's leased bytes")
        }
    }
}
