import Integrations
import Testing

@Suite("The retries of a webhook")
struct WebhookRetryTimeTests {
    @Test("by default, only the failures outside outages count towards the hour")
    func automatic() {
        var retries = WebhookRetryTime()
        retries.recordFailure(after: .seconds(3_000), isOutage: false)
        retries.recordFailure(after: .seconds(30 * 86_400), isOutage: true)
        retries.recordFailure(after: .seconds(599), isOutage: false)
        #expect(!retries.isOver(limit: nil))
        retries.recordFailure(after: .seconds(1), isOutage: false)
        #expect(retries.isOver(limit: nil))
    }

    @Test("a time that the operator has set covers outages too")
    func explicit() {
        var retries = WebhookRetryTime()
        #expect(retries.isOver(limit: .zero))
        retries.recordFailure(after: .seconds(3_599), isOutage: true)
        #expect(!retries.isOver(limit: .seconds(3_600)))
        retries.recordFailure(after: .seconds(1), isOutage: true)
        #expect(retries.isOver(limit: .seconds(3_600)))
    }
}
