import Base
import Inbox
import NodeAPI
import Policy

/// Shows the replays of connections to operators.
extension StreamReaders {
    /// Sorted by filter.
    func adminSubscriptions(of session: SessionRef) -> [AdminSubscription] {
        subscriptions(of: session).map { AdminSubscription($0.stored.subscription) }
            .sorted { $0.filter.lexicographicallyPrecedes($1.filter) }
    }

    /// The cursor of the page is the last serial, in decimal digits.
    func readers(of tenant: TenantSlot, after serial: UInt64) -> StreamReaderPage {
        var page = StreamReaderPage()
        var bytes = 0
        let rest = allSubscriptions.filter { $0.tenant == tenant && $0.serial > serial }
        for one in rest.sorted(by: { $0.serial < $1.serial }) {
            guard let session = services.find(one.session) else { continue }
            one.catchUpWithTails()
            let reader = StreamReaderPage.Reader(
                clientID: session.pointee.clientID, isConnected: true,
                isStored: session.pointee.windows.isStored,
                queued: one.sent.unacknowledged(in: session.pointee.windows.outbound),
                replay: StoredReplay(one.stored.subscription, one.reader.cursor))
            page.readers.append(reader)
            bytes += reader.byteCount
            if page.readers.count >= InboxLimits.listPageMax || bytes >= InboxLimits.listPageBytes {
                page.cursor = Array(String(one.serial).utf8)
                break
            }
        }
        return page
    }
}
