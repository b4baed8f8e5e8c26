import APIModel
import CommandLines
import Connectors
import FoundationEssentials
import JSONCoding
import NodeAPI
import Sinks

extension RetainedCommand {
    /// `apus ctl retained copy`.
    struct Copy: CtlSubcommand {
        static let configuration = CommandConfiguration(
            abstract: "Copy the retained messages of another running broker, and verify the copy.",
            discussion: """
                Exits with 0 if it stores as many messages as the other broker or --expect counts, \
                with 1 if the numbers differ, and with 3 if there is no count. Subscribers are not \
                notified. Repeating is safe: a copy replaces only what a copy has stored.
                """)

        @Argument(help: "Topic filters. # omits topics that begin with $.") var filters = ["#"]
        @OptionGroup var remote: RemoteOptions
        @Option(help: "How many messages there are. (default: the count in $SYS)") var expect:
            UInt32?
        @Option(help: "The silence after which the broker has sent everything.") var quiet =
            Seconds(2)
        @Option(help: "How long to wait for the count in $SYS to agree.") var countTimeout =
            Seconds(90)
        @OptionGroup var destination: Destination

        func perform(_ client: APIClient) throws(CtlError) -> CtlReport {
            guard quiet.isValidTimeout, countTimeout.isValidTimeout else {
                throw CtlError(.usage, "--quiet and --count-timeout must be durations such as 5s")
            }
            var reader = RetainedReader(
                try remote.login(timeout: client.options.timeout.duration), quiet: quiet.duration)
            // Learn of a wrong address, key, role or release before the work.
            let path = APIPath("import", "retained").with(["copy": "true"])
            try client.send(
                .post, destination.tenant.add(to: path),
                body: .body(RetainedImportBody.self, [\.retained: .list([])]))
            let messages: [SinkMessage]
            do {
                messages = try reader.read(filters.map { Array($0.utf8) })
            } catch {
                // The advice about a bridge's fields does not apply.
                let reason = error.reason.split(separator: "; check mqtt.")[0]
                throw CtlError(
                    error.kind == .temporary ? .unavailable : .refused,
                    "\(reason); nothing was copied")
            }
            let expected =
                expect.map(Int.init)
                ?? (filters.contains("#")
                    ? reader.reportedCount(patience: countTimeout.duration) : nil)
            let stored = try destination.store(messages.map(Self.json), isCopy: true, client)
            let failure = stored.failure ?? doubt(messages.count, expected)
            var report = CtlReport(
                json: stored.json.adding([
                    "read": .integer(messages.count), "expected": expected.map(JSONValue.integer),
                    "verified": .flag(failure == nil),
                ]),
                text: stored.text
                    + (failure == nil
                        ? "\nVerified: all \(messages.count) topics are retained." : ""),
                notes: stored.notes, isUnchanged: stored.isUnchanged)
            report.failure = failure
            return report
        }

        private func doubt(_ count: Int, _ expected: Int?) -> CtlError? {
            guard let expected else {
                return CtlError(
                    .outcomeUnknown,
                    "cannot verify that these \(count) messages are all, because the other broker "
                        + "reports no current count; look it up there, and give it with --expect")
            }
            guard count != expected else { return nil }
            if expect == nil, count > expected {
                return CtlError(
                    .outcomeUnknown,
                    "cannot verify that these \(count) messages are all, because the other "
                        + "broker's count of \(expected) is out of date; raise --count-timeout"
                )
            }
            let source = expect == nil ? "it counts" : "--expect is"
            return CtlError(
                .refused,
                "the other broker sent \(count) messages, but \(source) \(expected); "
                    + "check the user's permissions, topics that begin with $, and its limits "
                    + "(Docs/Reference/TRANSFER.md)")
        }

        private static func json(_ message: SinkMessage) -> JSONValue {
            func text(_ bytes: [UInt8]) -> JSONValue {
                .text(String(decoding: bytes, as: UTF8.self))
            }
            func base64(_ bytes: [UInt8]) -> JSONValue { .text(Data(bytes).base64EncodedString()) }
            let properties = AdminProperties(encoded: message.properties) ?? AdminProperties()
            let pairs: [JSONValue] = properties.userProperties.map {
                .body(UserPropertyBody.self, [\.name: text($0.name), \.value: text($0.value)])
            }
            return .body(
                PublishBody.self,
                [
                    \.topic: text(message.topic), \.qos: .integer(Int(message.qos.rawValue)),
                    \.payloadBase64: base64(message.payload),
                    \.messageExpiryInterval: message.expiry.map { .number(UInt64(max($0, 1))) },
                    \.payloadFormatIndicator: properties.payloadFormat.map { .number(UInt64($0)) },
                    \.contentType: properties.contentType.map(text),
                    \.responseTopic: properties.responseTopic.map(text),
                    \.correlationDataBase64: properties.correlationData.map(base64),
                    \.userProperties: pairs.isEmpty ? nil : .list(pairs),
                ])
        }
    }
}
