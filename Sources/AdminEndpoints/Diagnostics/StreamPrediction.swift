import APIModel
import Admin
import NodeAPI
import Policy
import Queues
import Sinks

/// What `why` says about the streams that keep a topic.
enum StreamPrediction {
    static func findings(_ query: WhyQuery, _ request: AdminRequest) -> [Finding] {
        let streams = request.configurationStore.snapshot.streams(in: .only(query.receiver.tenant))
            .map(\.record).filter { $0.keeps(query.topic) }
        if let source = query.sink.flatMap({ try? ConnectorDefinition($0.record).sink?.source }),
            !streams.contains(where: { $0.name == source.stream })
        {
            return [
                Finding(
                    "notInStream", .prevents,
                    "The sink reads the stream '\(source.stream)', which does not keep the topic.")
            ]
        }
        return streams.map {
            Finding(
                "keptInStream", .none,
                "The \($0.subject) keeps the message for \(Units.text(duration: $0.age)), within "
                    + "\(Units.text(bytes: $0.bytes)). A client that replays it gets "
                    + "the message without an "
                    + "ordinary subscription, if it may subscribe to the topic and "
                    + "to $stream/\($0.name)."
            )
        }
    }
}
