import Base
import NodeAPI
import Queues

/// A message in a stream.
package struct StreamMessageBody: ResponseBody {
    package let position, topic, publisher: String
    package let publishedAt: UInt64?
    package let qos: UInt8
    package let retain: Bool
    package let payloadBytes: Int
    package let payload, payloadBase64, contentType, responseTopic, correlationDataBase64: String?
    package let userProperties: [UserPropertyBody]?

    package init(_ found: StreamSearch.Found) {
        let message = found.message
        let properties = AdminProperties(encoded: message.properties).map(MessageProperties.init)
        position = found.position
        topic = message.topic.text
        publisher = message.clientID.text
        publishedAt = message.time.milliseconds.nonZero
        qos = message.qos.rawValue
        retain = message.retain
        payloadBytes = message.payload.count
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
        contentType = properties?.contentType
        responseTopic = properties?.responseTopic
        correlationDataBase64 = properties?.correlationDataBase64
        userProperties = properties?.userProperties
    }
}

/// A page of the messages of a stream.
package struct StreamMessagePageBody: ResponseBody {
    package let items: [StreamMessageBody]
    package let gap: Bool
    package let cursor: String?

    package init(items: [StreamMessageBody], gap: Bool, cursor: String?) {
        self.items = items
        self.gap = gap
        self.cursor = cursor
    }
}

/// A number in the messages of a stream, aggregated over time.
package struct StreamSeriesBody: ResponseBody {
    /// The values of one step.
    package struct Point: ResponseBody {
        package let time: UInt64
        package let count: Int
        package let min, max, sum, mean: Double
    }

    package let items: [Point]
    package let gap: Bool
    package let stepMilliseconds: UInt64
    package let cursor: String?

    package init(_ series: StreamSeries, _ search: StreamSearch) {
        items = series.points.map {
            Point(
                time: $0.time, count: $0.count, min: $0.minimum, max: $0.maximum, sum: $0.sum,
                mean: $0.sum / Double($0.count))
        }
        gap = search.hasGap
        stepMilliseconds = series.step
        cursor = search.cursor
    }
}
