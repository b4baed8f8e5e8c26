import Base

/// The limits of ranges, lanes, clients and hosts.
package enum RangeLimits {
    /// Batches of one lane that are sent and not answered. The ring of results is as long: a
    /// batch that may be repeated is among the last `laneWindow`, since a lane has no gaps.
    package static let laneWindow = 16
    /// Lanes of one range: nodes times workers, with room for epochs that are not yet fenced.
    package static let lanesMax = 16_384
    /// Nodes whose fenced epochs a range remembers.
    package static let fencesMax = 4_096

    /// A command by itself: the largest MQTT packet (256 MiB) with room for key and fields.
    package static let commandBytesMax = (256 << 20) + (1 << 20)
    /// A batch takes no further command beyond this; a larger command travels alone.
    package static let batchBytesMax = 256 << 10
    /// Commands in one batch.
    package static let batchCommandsMax = 1_024
    /// The result of one command.
    package static let resultBytesMax = 64 << 10
    /// A routing key: a topic of 65,535 bytes, escaped at worst, tenant and fields.
    package static let keyBytesMax = 256 << 10

    /// Commands that wait in a client for one range: beyond the window, not yet proposed.
    package static let waitingCommandsMax = 65_536
    /// Bytes of those commands; a range always takes one command, however large.
    package static let waitingBytesMax = 64 << 20
    /// Questions of one client that are not yet answered.
    package static let openQueriesMax = 65_536

    /// A log entry takes no further item beyond this; a larger item travels alone.
    package static let entryBytesMax = 1 << 20
    /// Memory of what one worker's ranges have changed since their last checkpoint.
    package static let layerBytesMax = 64 << 20
    /// As much again may change this many times while a checkpoint is being written; beyond it the
    /// worker's ranges take no commands.
    package static let layersWaitingMax = 4
    /// What a machine keeps beside its stored pairs.
    package static let summaryBytesMax = 64 << 10
    /// Reads of one range that are under way, beyond which those for owners of sessions wait.
    package static let openReadsMax = 4_096

    /// Commands applied by one host in one turn, over all its ranges.
    package static let appliedPerTurn = 8_192
    /// A batch counts as at least one of them for each so many pairs that it changes: a command may
    /// have thousands of receivers. Most change no more than this.
    package static let changesPerCommand = 4
    /// A message to a machine counts as one more of them for each so many bytes: it may have
    /// thousands of receivers.
    package static let messageBytesPerCommand = 128
    /// Bytes of received frames that one range keeps until they are applied; then it is busy.
    package static let hostQueueBytesMax = 64 << 20
    /// A buffer that has grown beyond this gives its memory back once it is empty.
    package static let keptBytesMax = 1 << 20
    /// Answers of one range that wait for a release; further ones are left to the next repeat.
    package static let heldResponsesMax = 65_536
    /// Descriptors in one answer `stale boundary`.
    package static let descriptorsPerResponse = 16
    /// Descriptors in one message of the range map.
    package static let descriptorsPerMessage = 4_096
    /// Hosts that a message to a machine may pass before it is dropped.
    package static let messageHopsMax: UInt8 = 4
    /// Authors whose newest message a replica remembers; beyond that it forgets all of them.
    package static let authorsMax = 4_096
    /// How long a replica that does not lead may answer questions, from the sending of its request;
    /// what its leader adds for clocks that drift; and when the holder asks again.
    package static let leaseTime: Duration = .seconds(1)
    package static let leaseMargin: Duration = .milliseconds(100)
    package static let leaseRenewAfter: Duration = .milliseconds(300)
    /// Requests for a lease that may still be granted: as many as are sent within `leaseTime`.
    package static let leaseRequestsMax = 4
    /// A node of which nothing was heard for so long is dead: its life is ended in the log. Longer
    /// than any lease that it may hold.
    package static let silenceMax: Duration = .milliseconds(1_500)
    /// So is one that is heard and has asked for no lease: its workers stand still.
    package static let standstillMax: Duration = .seconds(5)
    /// A node without a life for so long loses its votes, if others can take them; and when a
    /// leader looks again whether its range is where it is to be.
    package static let absenceMax: Duration = .seconds(300)
    package static let placementRepeat: Duration = .seconds(1)
    /// Leaders move to where they are to be when all lives have gone on for so long, one at a time.
    package static let leadersSettle: Duration = .seconds(10)
    /// When a new leader asks again for the owners of client ids; the pause doubles each time.
    package static let ownerResyncRepeat: Duration = .milliseconds(200)
    package static let ownerResyncRepeatMax: Duration = .seconds(2)
    /// When it gives way to another leader, if none has told it anything for so long: whoever is
    /// dead, or stands still, is known to be by then.
    package static let ownerResyncMax: Duration = .seconds(10)
    /// How often a leader reports to nodes without a replica, and when they take its range for one
    /// without a leader.
    package static let reportRepeat: Duration = .seconds(1)
    package static let reportSilenceMax: Duration = .seconds(3)
    /// Tenants whose holdings in a range are reported, and how many of them in a second.
    package static let holdingsPerReport = 65_535
    package static let holdingsPerSecond = 1_000
    /// Replicas of a range, voters or learners.
    package static let replicasMax = 1_024

    /// The first repeat after a lost answer, and its growth by doubling with a quarter of jitter.
    package static let retryAfter: Duration = .milliseconds(500)
    package static let retryAfterMax: Duration = .seconds(5)
    /// Repeats between two doublings: each of three members is asked before the pause grows.
    package static let repeatsPerDoubling = 3
    /// What a slow disk or link manages: so much longer is an answer waited for.
    package static let bytesPerMillisecond = 16 << 10
    /// The first repeat after a refusal that says so (busy, not leader, gap).
    package static let refusedRetryAfter: Duration = .milliseconds(5)
    package static let refusedRetryAfterMax: Duration = .milliseconds(250)
    /// A command that could not be proposed by then completes without effect.
    package static let unproposedTimeMax: Duration = .seconds(10)
    /// A batch that waits takes no further command after so long, since all of it ends with the
    /// first. So some ten that are not full wait for a range at most.
    package static let batchOpenTime: Duration = .seconds(1)
    /// A proposed command whose answer has not come by then completes with unknown outcome.
    package static let outcomeTimeMax: Duration = .seconds(60)
    /// A question that has no answer by then completes without one.
    package static let queryTimeMax: Duration = .seconds(10)
}
