import Base
import FoundationEssentials
import JSONCoding
import Policy

/// The messages of a file of `apus ctl retained export`, in the form of the import route.
package struct RetainedFile {
    private static let texts = [
        "topic", "payload", "payloadBase64", "contentType", "responseTopic",
        "correlationDataBase64",
    ]
    private static let numbers = ["qos": 2, "payloadFormatIndicator": 1, "expiresAt": Int.max]
    /// An imported message gets new values for these.
    package static let origin = ["publisher", "publishedAt"]

    package private(set) var messages: [JSONValue] = []
    package private(set) var expiredCount = 0

    package init(_ bytes: [UInt8], path: String, now: WallTime) throws(PolicyFileError) {
        var lineNumbers: [ExactName: Int] = [:]
        for (line, json) in try JSONRecords.read(bytes, path: path) {
            var members = (json.members ?? []).filter {
                !Self.origin.contains($0.name) && $0.value != .null
            }
            if let member = members.first(where: { !Self.isValid($0) }) {
                throw line.error(
                    "the member \(member.name.excerpt) is unknown or has an invalid value",
                    member.name == "expiresAt"
                        ? "write milliseconds since 1970"
                        : "write it as 'apus ctl retained export' does")
            }
            let payloads = ["payload", "payloadBase64"].compactMap { json[$0]?.text }
            guard let topic = json["topic"]?.text?.nonEmpty, payloads.count == 1, payloads != [""]
            else {
                throw line.error(
                    "is not a message", "give topic, and either payload or payloadBase64")
            }
            if let first = lineNumbers.updateValue(line.number, forKey: ExactName(topic)) {
                throw line.error("repeats the topic of line \(first)", "remove one of the two")
            }
            if let end = json["expiresAt"]?.integer {
                let seconds = (end - Int(now.milliseconds)) / 1_000
                guard seconds > 0 else {
                    expiredCount += 1
                    continue
                }
                members.removeAll { $0.name == "expiresAt" }
                members.append(
                    JSONMember("messageExpiryInterval", .integer(min(seconds, Int(UInt32.max)))))
            }
            // Escapes can make text six times as long, and too long for a request.
            if let text = json["payload"]?.text {
                members.removeAll { $0.name == "payload" }
                members.append(
                    JSONMember("payloadBase64", .text(Data(text.utf8).base64EncodedString())))
            }
            messages.append(.object(members))
        }
    }

    private static func isValid(_ member: JSONMember) -> Bool {
        if let most = numbers[member.name] {
            return (0...most).contains(member.value.integer ?? -1)
        }
        if member.name == "userProperties" {
            return member.value.list?.allSatisfy {
                $0["name"]?.text != nil && $0["value"]?.text != nil
            } == true
        }
        guard texts.contains(member.name), let text = member.value.text else { return false }
        return !member.name.hasSuffix("Base64") || Data(base64Encoded: text) != nil
    }
}
