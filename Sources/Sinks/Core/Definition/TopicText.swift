import Base
import MQTT
import Policy

/// Checks the topics, filters and prefixes of definitions.
enum TopicText {
    /// Returns `text` if it is a filter that is not shared.
    static func filter(_ text: String) throws(DefinitionError) -> String {
        let problem: String? = Array(text.utf8).withRawSpan { bytes in
            do throws(TopicFault) {
                let filter = try TopicFilter.parse(bytes, ByteRange(whole: bytes), .protocolLimits)
                return filter.share == .none ? nil : "it is a shared subscription"
            } catch {
                return error.what.description
            }
        }
        guard let problem else { return text }
        throw DefinitionError(
            "has the invalid filter \(text.excerpt.escapedForLog): \(problem)",
            "write a filter such as devices/+/data or devices/#")
    }

    static func prefix(_ text: String) throws(DefinitionError) -> [UInt8] {
        guard problem(name: Array((text + "x").utf8)) == nil, !text.contains("${") else {
            throw DefinitionError(
                "has a wildcard or a placeholder", "write a prefix such as site1/")
        }
        return Array(text.utf8)
    }

    static func problem(name: [UInt8]) -> String? {
        name.withRawSpan { bytes in
            do throws(TopicFault) {
                try TopicName.check(bytes, ByteRange(whole: bytes), .protocolLimits)
                return nil
            } catch {
                return "is not a valid topic name: \(error.what)"
            }
        }
    }

    static func problem(publishingTo name: [UInt8]) -> String? {
        let isReserved = name.first?.scalar == "$" && ReservedTopics.contains(name)
        return isReserved ? "is reserved for the broker" : problem(name: name)
    }

    static func overlap(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        left.withRawSpan { left in right.withRawSpan { FilterOverlap.overlaps(left, $0) } }
    }

    static func matches(_ filter: [UInt8], _ topic: [UInt8]) -> Bool {
        filter.withUnsafeBytes { filter in
            topic.withUnsafeBytes { TopicMatch.matches(filter: filter, topic: $0) }
        }
    }
}
