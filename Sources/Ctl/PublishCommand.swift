import APIModel
import CommandLines
import FoundationEssentials
import JSONCoding
import Policy

/// `apus ctl publish`.
struct PublishCommand: CtlSubcommand {
    static let configuration = CommandConfiguration(
        commandName: "publish", abstract: "Publish a message.")

    private static let batchMax = 1_000
    private static let batchBytesMax = 1 << 20

    @Argument var topic: String
    @Argument(help: "The payload.") var message: String?
    @Option(
        help: "Take the payload from this file, or from standard input with -.", completion: .file()
    )
    var file: String?
    @Flag(help: "Publish each line of --file that is not empty as a message.") var lines = false
    @Option(help: "0, 1 or 2.", completion: .qos) var qos = 1
    @Flag(help: "Retain the message.") var retain = false
    @Option(help: "Drop the message if it is not delivered in this time, such as 10m.")
    var expiry: Seconds?
    @Option var contentType: String?
    @Option var responseTopic: String?
    @Option(help: ArgumentHelp("A user property. May be repeated.", valueName: "name=value"))
    var property: [String] = []
    @Option(help: "Makes it safe to repeat the command: the same key publishes only once.")
    var idempotencyKey: String?
    @OptionGroup var tenant: TenantOption

    func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
        guard (message == nil) != (file == nil) else {
            throw CtlError(.usage, "give either a message (which may be '') or --file")
        }
        let payload = if let file { try read(file) } else { Array((message ?? "").utf8) }
        if lines { return try publishLines(payload, client) }
        let body = try body(payload[...])
        let json =
            if let idempotencyKey {
                try client.send(.put, APIPath("messages", idempotencyKey), body: body)
            } else {
                try client.send(.post, "publish", body: body)
            }
        let response = json.view(PublishOutcomeBody.self)
        let texts = [
            "noMatchingSubscribers": "Published; nobody subscribes to the topic.",
            "dropped":
                "Published, but dropped for every subscriber; apus ctl why gives the reason.",
            "duplicate": "The message was published before.",
        ]
        return CtlReport(
            json: response, text: texts[response.cell(\.outcome)] ?? "Published.",
            isUnchanged: response.outcome == "duplicate")
    }

    private func publishLines(_ bytes: [UInt8], _ client: APIClient) throws(CtlError) -> CtlReport {
        guard idempotencyKey == nil else {
            throw CtlError(.usage, "--lines cannot be combined with --idempotency-key")
        }
        // Without a byte order mark, the lines may be binary data that only looks like UTF-16.
        let text = [0xEF, 0xFE, 0xFF].contains(bytes.first ?? 0) ? TextFile.utf8(bytes) : bytes
        let lines = text.split(separator: 0x0A).map { $0.last == 0x0D ? $0.dropLast() : $0 }
            .filter { !$0.isEmpty }
        var done = 0
        while done < lines.count {
            var (batch, byteCount) = ([JSONValue](), 0)
            for line in lines[done...].prefix(Self.batchMax) where byteCount < Self.batchBytesMax {
                batch.append(try body(line))
                byteCount += topic.utf8.count + line.count
            }
            do throws(CtlError) {
                try send(batch, client)
            } catch {
                throw CtlError(error.kind, "\(error.text); \(done) earlier messages are published")
            }
            done += batch.count
        }
        return CtlReport(
            json: ["count": .integer(done)], text: "Published messages: \(done).",
            isUnchanged: done == 0)
    }

    private func send(_ batch: [JSONValue], _ client: APIClient) throws(CtlError) {
        let response = try client.send(
            .post, "publish/batch", body: .body(BatchBody.self, [\.messages: .list(batch)])
        ).view(BatchResultBody.self)
        let errors = try response.list(\.results).compactMap { $0.error }
        guard let first = errors.first else { return }
        throw CtlError(
            CtlError.Kind(status: first.status ?? 0),
            "\(errors.count) of a batch of \(batch.count) messages failed: \(first.cell(\.detail))")
    }

    private func body(_ payload: ArraySlice<UInt8>) throws(CtlError) -> JSONValue {
        let properties = try userProperties(property)
        return .body(
            PublishBody.self,
            [
                \.topic: .text(topic), \.qos: .integer(qos), \.retain: .flag(retain),
                \.payloadBase64: .text(Data(payload).base64EncodedString()),
                \.messageExpiryInterval: expiry?.json, \.contentType: contentType.json,
                \.responseTopic: responseTopic.json, \.tenant: tenant.tenant.json,
                \.userProperties: properties.isEmpty ? nil : .list(properties),
            ])
    }
}
