import Base
import Dist
import MQTT
import Policy

/// Decides which writes pass while the disks are full. `DiskReserve` bounds them.
extension WorkerServices {
    /// Whether the message was retained while there was still space. A deletion can be rejected,
    /// because it is safe to repeat.
    func isTooLateToRefuse(_ message: borrowing Message) -> Bool {
        message.retainVersion != 0 && !message.payload.isEmpty
    }

    /// Finds space for the copies of a message that `refusesToStore` has let pass.
    @inline(never)
    func takeReserve(for message: borrowing Message, _ plan: RoutePlan, _ origin: PublishOrigin)
        -> ReserveUse
    {
        let bytes = (plan.stored.count + plan.groups.count) * message.recordSize
        switch origin {
        // A source or the API may go on replacing values, so their copies need the same bound.
        case .admin where message.qos == .atMostOnce:
            guard isTooLateToRefuse(message) else { return .unused }
            return nodeLoad.reserve.takeReplacementSpace(bytes) ? .granted : .unused
        // Few are between their commit and their routes when the disk becomes full.
        case .session, .batch, .admin: return isTooLateToRefuse(message) ? .granted : .unused
        // A will can neither wait nor be repeated.
        case .outbox where origin.isWill:
            if nodeLoad.reserve.takeWillSpace(bytes) { return .granted }
            return nodeLoad.reserve.takeMessageSpace(bytes) ? .unused : .denied
        case .outbox:
            nodeLoad.reserve.recordCopies(bytes)
            return .unused
        case .none, .group: return .unused
        }
    }

    /// Whether the message is dropped while the disk is full: the remaining space is not used for
    /// QoS 0. A message that goes only to connected sessions needs no disk space.
    func isDroppedOnFullDisk(_ message: borrowing Message, _ progress: FanOutProgress) -> Bool {
        switch progress.reserve {
        case .granted: false
        case .unused: message.qos == .atMostOnce && isLogged(message, progress)
        case .denied: isLogged(message, progress)
        }
    }

    /// A tenant reaches its share shortly before the disks are full. Its wills must not fare worse
    /// in that time than afterwards.
    @inline(never)
    func takeReserve(forEarlyWill message: borrowing Message, _ plan: RoutePlan) -> ReserveUse {
        guard !backlogAllowance(message.tenant).hasDiskSpace else { return .unused }
        let bytes = (plan.stored.count + plan.groups.count) * message.recordSize
        return nodeLoad.reserve.takeEarlyWillSpace(bytes) ? .granted : .unused
    }

    /// Whether a retained message may be committed. Sets `RetainTask.isOnFullDisk` if it may only
    /// replace another.
    @inline(never)
    func mayRetainOnFullDisk(_ task: RetainTask, _ qos: QoS, isStatistic: Bool) -> Bool {
        let (reserve, size) = (nodeLoad.reserve, task.record.count)
        if task.isWill { return reserve.takeMessageSpace(size) || reserve.takeWillSpace(size) }
        if task.origin.isStored {
            reserve.recordCopies(size)
            return true
        }
        task.isOnFullDisk = true
        // The node's own statistics never reach the disk.
        if isStatistic { return true }
        // A replaced value must not be served [MQTT-3.3.1-7]. But an acknowledgement would promise
        // the message to persistent sessions, so a publisher with QoS 1 or 2 must repeat it.
        guard qos == .atMostOnce, size <= WorkerLimits.resumedWillBytesMax else { return false }
        return reserve.takeReplacementSpace(size)
    }

    /// Whether the disks have room for the row of a new session or subscription. `nameBytes` is the
    /// length of its client ID and its filter.
    func hasDiskSpace(nameBytes: @autoclosure () -> Int, willBytes: Int = 0) -> Bool {
        guard nodeLoad.isDiskFull else { return true }
        return nodeLoad.reserve.takeSessionSpace(nameBytes: nameBytes(), willBytes: willBytes)
    }
}
