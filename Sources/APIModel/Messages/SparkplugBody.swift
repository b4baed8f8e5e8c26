import Base

/// A Sparkplug B payload to decode.
package struct SparkplugRequestBody: Decodable {
    package let payloadBase64: String?
}

/// A decoded Sparkplug B payload. It is empty if the payload is not one.
package struct SparkplugBody: ResponseBody {
    package let json: String?

    package init(json: String?) { self.json = json }
}
