import Base
import Broker
import Inbox
import NodeAPI
import Policy
import Testing

@Suite("The forecast for a full queue")
struct FullQueueForecastTests {
    private func effect(
        _ settings: TenantSettings, _ receiver: FullQueueRule.Receiver = .standard, messages: Int,
        payloadBytes: Int = 1, isOnline: Bool = true, isStored: Bool = true
    ) -> Finding.Effect? {
        var check = DeliveryCheck(
            .subscriber, AdminSessionName(tenant: .standard, clientID: [97]), topic: [97],
            qos: .atLeastOnce, payloadBytes: payloadBytes)
        check.token = isOnline ? 1 : nil
        return FullQueueForecast(check, settings, receiver)
            .finding(messages: messages, bytes: messages, isStored: isStored)?.effect
    }

    @Test("a stored queue has room, also offline, unless its limit was set")
    func growth() {
        var settings = TenantSettings()
        settings.slowConsumerPolicy = .isolate
        let limit = settings.sessionQueueMessagesMax
        #expect(effect(settings, .isolated, messages: limit - 1) == nil)
        #expect(effect(settings, .isolated, messages: limit) == nil)
        #expect(effect(settings, .isolated, messages: limit, isOnline: false) == nil)
        #expect(effect(settings, .isolated, messages: limit, isStored: false) == .prevents)
        settings.sessionQueueMessagesMax = limit
        #expect(effect(settings, .isolated, messages: limit) == .prevents)
    }

    @Test("publishers are slowed only within the headroom")
    func headroom() {
        var settings = TenantSettings()
        settings.slowConsumerPolicy = .backpressure
        let end = settings.sessionQueueMessagesMax + Int(InboxLimits.headroomMessages)
        #expect(effect(settings, messages: end - 1) == .delays)
        #expect(effect(settings, messages: end) == .prevents)
    }

    @Test("dropOldest makes no room for a message that is larger than the queue")
    func oversize() {
        var settings = TenantSettings()
        settings.slowConsumerPolicy = .dropOldest
        settings.sessionQueueBytesMax = 1_024
        #expect(effect(settings, messages: 100, payloadBytes: 1_000) == .delays)
        #expect(effect(settings, messages: 100, payloadBytes: 1_024) == .prevents)
    }
}
