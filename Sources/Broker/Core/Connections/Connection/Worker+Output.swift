extension Worker {
    /// Called when a connection's pending output has fallen to the low watermark.
    package func outputDrained(_ index: Int32) {
        let session = services.sessions[index]
        guard session.pointee.flags.contains(.outputFull),
            session.pointee.stored?.isDownloading != true
        else {
            return resumeStoredOutput(session)
        }
        session.pointee.flags.remove(.outputFull)
        session.pointee.cold?.outputAllowance = 0
        guard session.pointee.phase == .live else { return }
        services.resumeInput(session, from: .outputBacklog)
        resumeOutput(session)
    }
}
