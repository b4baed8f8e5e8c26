import MQTT
import Policy
import Testing

/// Tests/System/EndToEnd/test_backends.py tests the effects of these settings.
@Suite("The settings for backends")
struct BackendSettingTests {
    private func settings(_ name: String, _ text: String) -> TenantSettings? {
        var overrides = TenantOverrides()
        return (try? overrides.set(name, to: text)).map { overrides.applied(to: .standard) }
    }

    @Test("[setting StampProperties] a misspelt stamp is refused")
    func stamps() {
        #expect(settings("StampProperties", "time, user")?.stamps == [.user, .time])
        #expect(settings("StampProperties", "username") == nil)
    }

    @Test("[setting ResponseInformation] no client ID changes the structure of the topic")
    func template() {
        for text in ["a/#", "a/%x", "a/%", "a/${clientid}"] {
            #expect(settings("ResponseInformation", text) == nil)
        }
        let template = ClientTopicTemplate("%c/100%%")
        #expect(template.expand(clientID: Array("%u".utf8), user: []) == Array("%u/100%".utf8))
        for id in ["", "#", "a+", "a/b", "$SYS"] {
            #expect(template.expand(clientID: Array(id.utf8), user: []) == nil)
        }
    }

    @Test("[setting MountPoints] a prefix is one or more plain levels, with known conditions")
    func mountPoints() {
        #expect(MountRule.list("legacy/%u/ user=old-* listener=tls, b/")?.count == 2)
        for text in ["a", "a/+/", "$a/", "a/%x/", "a/ client=b", "a/ user=", "a/ user=*b"] {
            #expect(settings("MountPoints", text) == nil)
        }
    }

    @Test("[setting TopicMetrics] each filter has a name of its own")
    func topicMetrics() {
        #expect(TopicMetric.list("meter=cp/+/a=b, all=#")?.map(\.name) == ["meter", "all"])
        let many = (0...100).map { "m\($0)=#" }.joined(separator: ",")
        for text in ["a/#", "a=", "a=b,a=c", "a\"=b", "a=#/b", "a=$share/g/b", many] {
            #expect(settings("TopicMetrics", text) == nil)
        }
    }

    @Test("[setting AutoSubscribe] entries have options, and a wrong one is refused")
    func automatic() {
        let list = AutoSubscription.list("living room/%c qos=2 nl=1, b")
        #expect(list?.map(\.text) == ["living room/%c", "b"])
        #expect(list?.map(\.options.maximumQoS) == [.exactlyOnce, .atMostOnce])
        for text in [
            "a qos=3", "a qso=1", "a/#/b", "$share/g/a nl=1", String(repeating: "a,", count: 21),
        ] {
            #expect(settings("AutoSubscribe", text) == nil)
        }
    }
}
