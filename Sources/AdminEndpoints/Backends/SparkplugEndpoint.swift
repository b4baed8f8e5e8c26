import APIModel
import Admin
import Sinks

/// Decodes a Sparkplug B payload for the console, as templates do. It changes and reads nothing.
enum SparkplugEndpoint {

    static let routes = [
        Route("POST /api/v1/sparkplug", .viewer, .anyKey, decode).changingNothing
    ]

    /// The console shows no more of a payload.
    private static let bytesMax = 64 << 10

    private static func decode(_ request: AdminRequest, _ input: Input<SparkplugRequestBody>)
        async throws(Problem) -> Output<SparkplugBody>
    {
        guard
            let bytes = try input.decode().payloadBase64.decodedBase64("payloadBase64"),
            bytes.count <= bytesMax
        else {
            throw .member("payloadBase64", "the base64 of at most \(bytesMax) bytes")
        }
        // As text, so that 64-bit numbers keep their digits in a browser.
        return .json(SparkplugBody(json: SparkplugPayload.json(bytes)))
    }
}
