import Base

/// The limits of ranges, lanes, clients and hosts.
extension RangeLimits {
    /// The most batches of one lane in flight. The ring of results has the same length: a lane has
    /// no gaps, so any batch that may be retried is among the last `laneWindow`.
    package static let laneWindow = 16
    /// Lanes of one range: nodes times workers, with room for epochs that are not yet fenced.
    package static let lanesMax = 16_384
    /// Nodes whose fenced epochs a range remembers.
    package static let fencesMax = 4_096

    /// The largest single command: the largest MQTT packet (256 MiB) plus room for the key and
    /// fields.
    package static let commandBytesMax = (256 << 20) + (1 << 20)
    /// The largest record that a `LargeIntake` accepts: such a command with its batch and entry.
    package static let largeBytesMax = commandBytesMax + (1 << 20)
    /// A batch accepts no further command beyond this size. A larger command is sent alone.
    package static let batchBytesMax = 256 << 10
    /// Commands in one batch.
    package static let batchCommandsMax = 1_024
    /// The result of one command.
    package static let resultBytesMax = 64 << 10
    /// The longest routing key: a 65,535-byte topic with worst-case escaping, plus the tenant and
    /// fields.
    package static let keyBytesMax = 256 << 10

    /// The most commands that a client queues for one range, in addition to those in flight.
    package static let waitingCommandsMax = 65_536
    /// The most bytes of those commands. One command is always accepted, however large.
    package static let waitingBytesMax = 64 << 20
    /// The most pending queries of one client.
    package static let openQueriesMax = 65_536

    /// A log entry accepts no further item beyond this size. A larger item is sent alone.
    package static let entryBytesMax = 1 << 20
    /// The memory for changes to one worker's ranges since their last checkpoint.
    package static let layerBytesMax = 64 << 20
    /// While a checkpoint is being written, new changes may grow to this multiple of
    /// `layerBytesMax`. Beyond that, the worker's ranges reject commands.
    package static let layersWaitingMax = 4
    /// The largest summary that a machine may store alongside its pairs.
    package static let summaryBytesMax = 64 << 10

    /// Commands applied by one host in one turn, over all its ranges.
    package static let appliedPerTurn = 2_048
    /// The entries that the queries of one turn may visit before their pages are shortened.
    package static let searchVisitsPerTurn = 8_192
    /// A batch counts against `appliedPerTurn` as at least one command per this many changed pairs,
    /// because a command may have thousands of receivers. Most commands change no more than this.
    package static let changesPerCommand = 4
    /// A fence or a step of due work counts as this many commands, and one for each changed pair.
    /// It may scan thousands of records.
    package static let commandsPerSweepStep = 64
    /// A message to a machine counts against `appliedPerTurn` as one more command per this many
    /// bytes, because it may have thousands of receivers.
    package static let messageBytesPerCommand = 128
    /// The most bytes of received frames that one range queues. Beyond that it responds with busy.
    package static let hostQueueBytesMax = 64 << 20
    /// The most held responses of one range. Further responses are dropped and sent when the client
    /// retries.
    package static let heldResponsesMax = 65_536
    /// The most descriptors in one `stale boundary` response.
    package static let descriptorsPerResponse = 16
    /// Descriptors in one message of the range map.
    package static let descriptorsPerMessage = 4_096
    /// The most times that a message to a machine is forwarded before it is dropped.
    package static let messageHopsMax: UInt8 = 4
    /// The most senders whose newest message a replica remembers. At this limit it forgets all of
    /// them.
    package static let authorsMax = 4_096
    /// The bytes of QoS 0 messages that one worker holds for ranges without a leader. The second
    /// half is for tenants that hold less than `heldMessageTenantBytes`.
    package static let heldMessageBytesMax = 32 << 20
    package static let heldMessageTenantBytes = 256 << 10
    /// What a held message counts in addition to its body.
    package static let heldMessageOverhead = 128
    /// QoS 0 messages are dropped once their range has had no leader for this long.
    package static let heldMessageTimeMax: Duration = .seconds(10)
    /// How long a `MessageStream` waits for the response to a marker, and by how much the pause
    /// between its attempts grows.
    package static let streamMarkerTimeout: Duration = .seconds(3)
    package static let streamRetryStep: Duration = .milliseconds(2)
    /// The duration of a read lease, measured from the sending of the request; the margin that the
    /// leader adds for clock drift; and the interval at which the holder renews it.
    package static let leaseTime: Duration = .seconds(1)
    package static let leaseMargin: Duration = .milliseconds(100)
    package static let leaseRenewAfter: Duration = .milliseconds(300)
    /// The least time between a lease request and one that is sent ahead of its schedule.
    package static let earlyRenewAfter: Duration = .milliseconds(50)
    /// The most lease requests that may still be granted: as many as are sent within `leaseTime`.
    package static let leaseRequestsMax = 24
    /// The most workers that hold a cache lease on one range. Further workers query every publish.
    package static let cacheLeasesMax = 4_096
    /// A worker stops renewing its cache leases after this long without a publish. A leader forgets
    /// a worker after this long without a request.
    package static let cacheLeaseIdleMax: Duration = .seconds(10)
    /// A node that has been silent for this long is considered dead, and its epoch is fenced in the
    /// log. This is longer than any lease that it may hold.
    package static let silenceMax: Duration = .milliseconds(1_500)
    /// A node that sends heartbeats but has requested no lease for this long is fenced too: its
    /// workers are stalled.
    package static let workerStallMax: Duration = .seconds(5)
    /// How long a node may stay fenced before it loses its votes, if other nodes can take them; and
    /// the interval at which a leader rechecks its range's placement.
    package static let absenceMax: Duration = .seconds(300)
    package static let placementRepeat: Duration = .seconds(1)
    /// The interval of that check while every range of the store is placed.
    package static let placementRecheck: Duration = .seconds(10)
    /// A node receives replicas and votes that no repair requires only after it has been in service
    /// for this long, so that a node that keeps restarting moves no data.
    package static let nodeSettle: Duration = .seconds(15)
    /// No optional move begins to or from a node that takes part in this many changes of a store.
    package static let movesPerNodeMax = 4
    /// The initial and maximum delay before a new leader repeats its owner resync request. The
    /// delay doubles each time.
    package static let ownerResyncRepeat: Duration = .milliseconds(200)
    package static let ownerResyncRepeatMax: Duration = .seconds(2)
    /// A new leader gives up leadership if its owner resync makes no progress for this long. Dead
    /// and stalled nodes have been detected by then.
    package static let ownerResyncMax: Duration = .seconds(10)
    /// How often a leader reports to nodes without a replica, and the silence after which those
    /// nodes consider the range leaderless.
    package static let reportRepeat: Duration = .seconds(1)
    package static let reportSilenceMax: Duration = .seconds(3)
    /// How often the first worker passes an unchanged report on to the other workers.
    package static let reportRelayRepeat: Duration = .seconds(30)
    /// The most tenants whose usage in a range is reported, in one report and per second.
    package static let holdingsPerReport = 65_535
    package static let holdingsPerSecond = 1_000
    /// Replicas of a range, voters or learners.
    package static let replicasMax = 1_024

    /// The initial and maximum retry delay after a lost response. The delay doubles, with 25 %
    /// jitter.
    package static let retryAfter: Duration = .milliseconds(500)
    package static let retryAfterMax: Duration = .seconds(5)
    /// The retries between two doublings, so that each of three members is tried before the delay
    /// grows.
    package static let repeatsPerDoubling = 3
    /// The assumed throughput of a slow disk or link. The response timeout is extended by the
    /// transfer time at this rate.
    package static let bytesPerMillisecond = 16 << 10
    /// The initial and maximum retry delay after an explicit rejection (busy, not leader, gap).
    package static let refusedRetryAfter: Duration = .milliseconds(5)
    package static let refusedRetryAfterMax: Duration = .milliseconds(250)
    /// A command that could not be proposed within this time fails without effect.
    package static let unproposedTimeMax: Duration = .seconds(10)
    /// A waiting batch accepts no further command after this long, because all of its commands time
    /// out together with the first. At most about ten partly filled batches therefore wait for one
    /// range.
    package static let batchOpenTime: Duration = .seconds(1)
    /// A proposed command without a response within this time completes with an unknown outcome.
    package static let outcomeTimeMax: Duration = .seconds(60)
    /// A query without a response within this time fails.
    package static let queryTimeMax: Duration = .seconds(10)
    /// How long a node stays ready while it knows only one half of a split. By then, requests for
    /// the other half begin to fail.
    package static let mapGapTimeMax = queryTimeMax
}
