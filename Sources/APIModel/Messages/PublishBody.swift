import Base

/// A message to publish, as a request body describes it.
package struct PublishBody: Decodable, Sendable {
    package let tenant, topic, payload, payloadBase64: String?
    package let qos, messageExpiryInterval, payloadFormatIndicator: Int?
    package let retain: Bool?
    package let contentType, responseTopic, correlationDataBase64: String?
    package let userProperties: [UserPropertyBody]?
    /// Only `CommandBody` takes this.
    package var timeoutSeconds: Double?
}

/// An MQTT 5 user property in a request or response.
package struct UserPropertyBody: ResponseBody, Decodable {
    package let name, value: String?
}

/// A message to publish, and how long to wait for the reply.
package struct CommandBody: Decodable {
    package let message: Inline<PublishBody>
    package let timeoutSeconds: Double?

    package init(from decoder: any Decoder) throws {
        var body = try PublishBody(from: decoder)
        timeoutSeconds = body.timeoutSeconds.take()
        message = Inline(body)
    }
}

/// The outcome of a publish.
package struct PublishOutcomeBody: ResponseBody {
    package let outcome: String

    package init(outcome: String) { self.outcome = outcome }
}

/// The outcome of a publish with an idempotency key.
package struct KeyedOutcomeBody: ResponseBody {
    package let outcome: String

    package init(outcome: String) { self.outcome = outcome }
}

/// Messages to publish.
package struct BatchBody: Decodable {
    package let messages: [PublishBody]
    package let idempotencyKey: String?
}

/// The results of a batch, in the order of its messages.
package struct BatchResultBody: ResponseBody {
    package let results: [PublishResult]
    package let failed: Int

    package init(results: [PublishResult], failed: Int) {
        self.results = results
        self.failed = failed
    }
}

/// The outcome of one message of a batch, or its error.
package struct PublishResult: ResponseBody {
    /// The parts of a problem that differ between messages.
    package struct Failure: ResponseBody {
        package let status: Int
        package let code, detail: String
    }

    package var outcome: String?
    package var error: Failure?

    package init(outcome: String) { self.outcome = outcome }

    package init(status: Int, code: String, detail: String) {
        error = Failure(status: status, code: code, detail: detail)
    }
}
