import Broker
import MQTT
import Testing

struct SessionWillTests {
    @Test(
        "an outage postpones a will unless NoLWTWhenServerShuttingDown is false",
        arguments: [nil, true, false] as [Bool?])
    func outage(setting: Bool?) {
        var will = SessionWill(
            WillMessage(topic: [0x77], payload: [], qos: .atLeastOnce, retain: false),
            hasAssignedID: false)
        will.recordOutage()
        let seconds = will.postponement(keepAlive: 10, isStored: true, noWillAtShutdown: setting)
        #expect(seconds == (setting == false ? 0 : 15))
    }
}
