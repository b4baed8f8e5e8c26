import Base
import Inbox

extension Worker {
    /// Continues a CONNECT once its client's earlier session has left its groups. The connect
    /// timeout ends the wait.
    func awaitHandOver(_ attachment: AttachResult, _ session: SessionHandle) {
        guard session.pointee.phase == .attaching else { return }
        let name = services.sessionName(session)
        let isSent = services.sendQuery(
            .inbox, InboxKeys.routingKey(name), .handOverCheck(session.ref, attachment),
            InboxQuery.show(name).encoded)
        if !isSent { services.retryLater(.handOverCheck(session.ref, attachment)) }
    }

    func handOverChecked(_ attachment: AttachResult, _ response: [UInt8], _ session: SessionHandle)
    {
        guard session.pointee.phase == .attaching else { return }
        if InboxResult.status(of: response) == .noSession
            || SessionSummary.decode(response)?.isLeavingGroups == false
        {
            return sessionOpened(attachment, session)
        }
        services.retryLater(.handOverCheck(session.ref, attachment))
    }
}
