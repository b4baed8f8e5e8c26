import APIModel
import Base
import CommandLines
import JSONCoding

/// `apus ctl request`.
struct RequestCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "request", abstract: "Send a command to a device, and print its reply.")

    @Argument var topic: String
    @Argument(help: "The payload.") var message: String?
    @Option(
        help: "Take the payload from this file, or from standard input with -.", completion: .file()
    ) var file: String?
    @Option(help: "Where the device replies. (default: replies/apus-RANDOM)") var responseTopic:
        String?
    @Option(help: "How long to wait for the reply; at most 60s. (default: 5s)") var wait: Seconds?
    @Option(help: "0, 1 or 2.", completion: .qos) var qos = 1
    @Option var contentType: String?
    @OptionGroup var tenant: TenantOption

    func perform(_ api: APIClient) throws(CtlError) -> CtlReport {
        guard message == nil || file == nil else {
            throw CtlError(.usage, "give either a message or --file")
        }
        let payload = if let file { try read(file) } else { Array((message ?? "").utf8) }
        let seconds = wait.map { JSONValue.decimal($0.duration / .seconds(1)) }
        let body = JSONValue.body(
            PublishBody.self,
            [
                \.topic: .text(topic), \.qos: .integer(qos),
                \.payloadBase64: .text(String(decoding: Base64.encode(payload), as: UTF8.self)),
                \.responseTopic: responseTopic.json, \.contentType: contentType.json,
                \.tenant: tenant.tenant.json,
                \.timeoutSeconds: seconds,
            ])
        let reply = try api.waiting(longerBy: wait?.duration ?? .zero).send(
            .post, "request", body: body
        ).view(QueuedMessageBody.self)
        guard reply.payload == nil else {
            return CtlReport(json: reply, text: reply.cell(\.payload))
        }
        return CtlReport(
            json: reply, text: reply.cell(\.payloadBase64),
            notes: ["The reply is not text, and is shown in base64."])
    }
}
