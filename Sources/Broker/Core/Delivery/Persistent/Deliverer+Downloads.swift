import Base
import Inbox
import KV
import MQTT
import Policy

/// Sends the large messages of persistent sessions in slices. See `Download`.
///
/// The packet's header is written as usual, and its payload fills a gap in the output. The
/// session's later entries wait meanwhile.
extension Deliverer {
    /// Returns nil if the entry is sent in one piece: it is small, widely shared, not kept in the
    /// queue, or its client has just acknowledged as much.
    @inline(never)
    func makeDownload(_ entry: PushedEntry, _ block: SharedBlock, _ session: SessionHandle)
        -> Download?
    {
        guard entry.flags.qos > 0, !Download.isCheap(block),
            block.count + services.output.unsentCount(session)
                > session.pointee.windows.pacer.windowBytes(at: services.now),
            Message(record: entry.record, tenant: session.pointee.tenant).payload.count
                >= WorkerLimits.sharedPayloadMin
        else { return nil }
        block.retain()
        services.output.memory.charge(block, to: session.pointee.tenant)
        let download = Download(
            HeldRecord(block), key: SharedRecords.key(of: block.bytes, services.hash),
            sequence: entry.sequence, session: session.ref)
        list(download)
        return download
    }

    /// Makes a download of an entry whose record was attached. Returns false for any other entry.
    @inline(never)
    func borrow(_ entry: PushedEntry, _ stored: StoredState, _ session: SessionHandle) -> Bool {
        guard let record = pushedRecord, entry.flags.qos > 0,
            Message(record: entry.record, tenant: session.pointee.tenant).payload.count
                >= WorkerLimits.sharedPayloadMin
        else { return false }
        let download = Download(
            borrowing: record, key: SharedRecords.key(of: entry.record, services.hash),
            sequence: entry.sequence, session: session.ref)
        // That starts the reviews.
        services.output.memory.charge(0, to: session.pointee.tenant)
        list(download)
        stored.wait(WaitingPush(entry, nil, download))
        sendWaiting(stored, session)
        return true
    }

    private func list(_ download: Download) {
        if !exchange(&download.isListed, with: true) { downloads.append(download) }
    }

    /// Follows the header of the download's packet.
    func beginDownload(
        _ download: Download, payload: UnsafeRawBufferPointer, _ session: SessionHandle
    ) {
        services.output.settle(session, shared: payload, isShared: false)
        services.port.openGap(session.pointee.connection, count: payload.count)
        services.output.memory.charge(Download.smallPieceBytes, to: session.pointee.tenant)
        download.advance(by: download.size - payload.count)
        writePiece(of: download, bufferedMax: download.pieceBytes, session)
    }

    /// Writes or reads the next bytes if the socket has room.
    func continueDownload(_ download: Download, _ session: SessionHandle) {
        guard !download.isReading else { return }
        if !services.port.isGapNext(session.pointee.connection) {
            services.port.watchOutput(session.pointee.connection)
        } else if !download.hasBytes {
            readSlice(of: download, session)
        } else {
            writePiece(of: download, bufferedMax: download.pieceBytes, session)
        }
    }

    private func writePiece(of download: Download, bufferedMax: Int, _ session: SessionHandle) {
        guard let bytes = download.cachedBytes else { return }
        services.output.settle(session)
        services.output.stopWatching(session)
        download.advance(
            by: services.port.fillGap(session.pointee.connection, bytes, bufferedMax: bufferedMax))
        services.port.watchOutput(session.pointee.connection)
        if download.isComplete { endDownload(session) }
    }

    private func endDownload(_ session: SessionHandle) {
        guard let download = session.pointee.stored?.download.take() else { return }
        if download.hasStalled { session.pointee.windows.pacer.forget(bytes: download.size) }
        services.output.memory.charge(-Download.smallPieceBytes, to: session.pointee.tenant)
        if let kind = download.earlyAcknowledgement {
            acknowledgeStored(download.sequence, kind, session)
        }
    }

    /// Called when the connection closes. A client that has kept up still gets its DISCONNECT.
    func abandonDownload(_ session: SessionHandle) {
        guard let download = session.pointee.stored?.download, download.position > 0 else { return }
        CoverageMark.downloadAbandoned.reach()
        if let kind = download.earlyAcknowledgement.take() {
            // The detach proposes it. A client that declines a message must not get it again.
            session.pointee.stored?.acknowledgements.append(
                AcknowledgeCommand.Entry(
                    sequence: download.sequence,
                    kind: kind == .received ? .pubrecReceived : .acknowledged))
        }
        if !download.isIdle, download.cachedRecord.map({ Download.isCheap($0.block) }) != true {
            writePiece(of: download, bufferedMax: WorkerLimits.outputHighWatermark, session)
        }
        endDownload(session)
    }

    /// Drops the caches of the downloads that wait for their clients, newest first, until the rest
    /// has room.
    func reviewDownloads() {
        guard !downloads.isEmpty || !pinnedRecords.isEmpty else { return }
        let shares = nodeLoad.shares(services.limits)
        var freed = 0
        for download in downloads.reversed() {
            if let session = services.find(download.session) {
                download.borrowed?.withBytes {
                    download.keep(HeldRecord(services.share($0, session.pointee.tenant).block))
                }
                let hasRoom = hasSpareMemory(-freed, session.pointee.tenant, shares)
                freed += review(download, hasRoom: hasRoom, session)
            } else {
                download.cancel()
            }
            download.isListed = download.cachedRecord != nil
        }
        downloads = downloads.filter(\.isListed)
        for key in pinnedRecords.unneeded(hasRoom: { hasSpareMemory($0, $1, shares) }) {
            pinnedRecords.remove(key, &services.output.memory)
        }
    }

    var pinnedRecordCount: Int { pinnedRecords.count }

    /// Returns the bytes that become free.
    private func review(_ download: Download, hasRoom: Bool, _ session: SessionHandle) -> Int {
        let isFull = services.output.memory.isFull(session.pointee.tenant)
        // A message that leaves its queue cannot be read again.
        guard isFull || session.pointee.stored?.limits.policy != .dropOldest else { return 0 }
        services.output.settle(session)
        guard
            download.position == 0
                || services.port.stalledOutputBytes(session.pointee.connection) != nil
        else { return 0 }
        let mayKeep =
            hasRoom
            || pinnedRecords.admit(
                download, of: session.pointee.tenant,
                bytesMax: services.limits.memory / PinnedRecords.limitDivisor
                    / services.host.workers, &services.output.memory)
        return download.recordIdle(isMemoryFull: isFull, hasRoom: mayKeep)
    }

    func hasSpareMemory(_ bytes: Int, _ tenant: TenantSlot, _ shares: MemoryShares) -> Bool {
        let record = services.tenants[tenant]
        return !services.output.memory.isFull(tenant)
            && shares.hasRoom(
                forCache: bytes, used: record.pointee.account.used(.totalSessionMemoryBytes),
                quota: record.pointee.settings.totalSessionMemoryBytes)
    }

    /// The whole message if it has room again, which costs the store no more than a slice. A new
    /// copy needs a quarter more, so that the next review does not drop it.
    private func partToRead(of download: Download, _ session: SessionHandle) -> Range<Int> {
        if pinnedRecords.contains(download.key) { return 0..<download.size }
        let added =
            services.sharedRecords.mayContain(download.key) ? 0 : download.size + download.size / 4
        return hasSpareMemory(added, session.pointee.tenant, nodeLoad.shares(services.limits))
            ? 0..<download.size : download.nextRead
    }

    // MARK: Reading

    func readSlice(of download: Download, _ session: SessionHandle) {
        guard !download.isReading,
            services.storageReads.begin(download.size, session, now: services.now)
        else {
            return
        }
        let name = services.sessionName(session)
        let part = partToRead(of: download, session)
        let query = InboxQuery.slice(
            name, sequence: download.sequence, offset: UInt32(part.lowerBound),
            count: UInt32(part.count))
        download.isReading = true
        let isSent = services.query(query, about: name) { [self] response in
            guard let incoming = services.attachments.responseRecord.take() else {
                return sliceRead(download, response ?? [])
            }
            incoming.whenEnded { [self] in sliceRead(download, $0 == nil ? [] : response ?? [], $0)
            }
        }
        if !isSent { sliceRead(download, []) }
    }

    private func sliceRead(
        _ download: Download, _ response: [UInt8], _ attached: LargeRecord? = nil
    ) {
        guard let session = services.find(download.session) else { return }
        services.storageReads.end(session)
        let page = RecordsResponse.decode(response)
        guard page != nil || InboxResult.status(of: response) == .noSession else {
            return services.retryLater { [self] in resume(download) }
        }
        guard let (sequence, bytes) = page?.entries.first, sequence == download.sequence else {
            return messageLeftQueue(download, session)
        }
        let tenant = session.pointee.tenant
        if let attached, attached.count == download.size {
            services.output.memory.charge(0, to: tenant)
            download.borrow(attached)
        } else if let attached {
            attached.withBytes { keep($0, of: download, session) }
        } else {
            bytes.withUnsafeBytes { keep($0, of: download, session) }
        }
        list(download)
        resume(download)
    }

    /// Copies a slice, or as much of the whole message as has room.
    private func keep(
        _ bytes: UnsafeRawBufferPointer, of download: Download, _ session: SessionHandle
    ) {
        let tenant = session.pointee.tenant
        let range = bytes.count == download.size ? partToRead(of: download, session) : bytes.indices
        let part = UnsafeRawBufferPointer(rebasing: bytes[range])
        let block =
            part.count == download.size
            ? services.share(part, tenant).block : SharedBlock.copy(of: part)
        services.output.memory.charge(block, to: tenant)
        download.keep(HeldRecord(block))
    }

    func resume(_ download: Download) {
        download.isReading = false
        services.withSession(download.session) { resumeStoredOutput($0) }
    }

    /// The queue has counted the message as dropped. A packet that has begun cannot be ended.
    private func messageLeftQueue(_ download: Download, _ session: SessionHandle) {
        guard download.position > 0 else {
            session.pointee.stored?.removeFirstWaiting()
            finishStored(download.sequence, size: download.size, session)
            return resume(download)
        }
        let cause = EventCause("a message was removed from the queue while it was being sent")
        services.closeConnection(
            session, .disconnect(.serverBusy(reason: cause.text)), because: cause)
    }

    /// Continues whatever a persistent session's output has waited for.
    func resumeStoredOutput(_ session: SessionHandle) {
        guard session.pointee.phase == .live, let stored = session.pointee.stored else { return }
        if let download = stored.download { return continueDownload(download, session) }
        services.callUp { $0.sendQueued(session) }
        if session.pointee.phase == .live { renewCredit(stored, session) }
    }
}
