import Base

extension Worker {
    /// Whether connections wait for route lookups although there is room again.
    var canResumeRouteWaiters: Bool { services.input.hasWaitingForRoutes && !isRouteBacklogHigh }

    /// Resumes the connections whose yield is over. Called at the end of each turn.
    func resumeYielded() {
        services.input.adaptQuantum(deliveriesCaused: metrics.deliveriesCaused)
        if canResumeRouteWaiters { services.input.releaseWaitingForRoutes() }
        if pausedPublishers.waitForRanges {
            pausedPublishers.removeWithRoom(in: client) { services.input.waitForTurn($0) }
        }
        if !services.input.mail.isEmpty {
            let resumed = services.input.mail.review(now: now) {
                services.port.mailInTransit(to: $0) &+ sendBuffer.block(to: $0).bytes.count
            }
            for publisher in resumed { services.input.waitForTurn(publisher) }
        }
        guard services.input.hasWaitingForTurn else { return }
        let waiting = services.input.takeWaitingForTurn()
        metrics.inputsYielded &+= UInt64(waiting.count)
        for publisher in waiting {
            services.withSession(publisher) { session in
                services.resumeInput(session, from: .endsWithTurn)
            }
        }
    }
}
