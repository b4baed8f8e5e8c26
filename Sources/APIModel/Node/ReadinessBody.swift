/// The response of a process that is alive.
package struct LiveBody: ResponseBody {
    package let status = "ok"

    package init() {}
}

/// Whether clients should be routed to a node.
package struct ReadinessBody: ResponseBody {
    /// A reason why they should not.
    package struct Reason: ResponseBody {
        package let code, detail: String
    }

    package let status: String
    package let reasons: [Reason]
    package let toleratedFailures: Int

    package init(_ reasons: [(code: String, detail: String)], toleratedFailures: Int) {
        status = reasons.isEmpty ? "ready" : "notReady"
        self.reasons = reasons.map { Reason(code: $0.code, detail: $0.detail) }
        self.toleratedFailures = toleratedFailures
    }
}
