import Inbox

extension Worker {
    func receiveLeaderCommand(_ body: RawSpan) {
        guard let message = body.withUnsafeBytes({ LeaderCommandMessage.decode($0) }) else {
            metrics.damagedFrames &+= 1
            return
        }
        if let request = ForgetSourcesCommand(requestIn: message) {
            return router.survey.add(request)
        }
        if let step = HandOverCommand(requestIn: message) {
            return groupHandler.returnToGroups(step)
        }
        services.propose(message)
    }
}
