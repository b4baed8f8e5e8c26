import JSONCoding

/// A message on which to try a sink.
package struct SinkSampleBody: Decodable {
    package let topic: String
    package let payload, clientID: String?
    package let qos: UInt8?
    package let retain: Bool?
    package let userProperties: [UserPropertyBody]?
    /// The JSON text of a definition to try instead of the stored one.
    package let definition: String?
}

/// What a sink would make of a message. `SinkDefinition.preview` writes it.
package struct SinkPreviewBody: ResponseBody {
    package let matches: Bool
    package let reason, error: String?
    package let output: JSONValue?
}
