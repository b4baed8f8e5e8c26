extension Worker {
    /// Sends the acknowledgements that are no longer delayed by any queue. Called at the end of the
    /// turn.
    func sendDueAcknowledgements() {
        while services.cleanBackpressure.hasDue {
            for acknowledgement in services.cleanBackpressure.takeDue() {
                endFanOut(acknowledgement.end)
            }
        }
    }
}
