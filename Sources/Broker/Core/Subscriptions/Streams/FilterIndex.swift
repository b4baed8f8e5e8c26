import MQTT

/// Finds the filters that match a topic, with one lookup for each arrangement of wildcards in use.
/// Thousands of devices usually share one arrangement.
struct FilterIndex {
    private enum Level: Hashable { case literal, single, multiple }

    /// The number of filters with each arrangement.
    private var shapes: [[Level]: Int] = [:]

    var shapeCount: Int { shapes.count }

    mutating func add(_ filter: [UInt8]) { shapes[Self.shape(of: filter), default: 0] += 1 }

    mutating func remove(_ filter: [UInt8]) {
        let shape = Self.shape(of: filter)
        shapes[shape] = shapes[shape].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// For each arrangement, the only filter that could match the topic.
    func candidates(for topic: [UInt8]) -> [[UInt8]] {
        let levels = TopicCoverage.levels(of: topic)
        return shapes.keys.compactMap { shape -> [UInt8]? in
            let fits =
                shape.last == .multiple
                ? levels.count >= shape.count - 1 : levels.count == shape.count
            // A wildcard does not match a first level that begins with $ [MQTT-4.7.2-1].
            guard fits, shape.first == .literal || topic.first != UInt8(ascii: "$") else {
                return nil
            }
            var filter: [UInt8] = []
            for (index, level) in shape.enumerated() {
                if index > 0 { filter.append(UInt8(ascii: "/")) }
                switch level {
                case .literal: filter += levels[index]
                case .single: filter.append(UInt8(ascii: "+"))
                case .multiple: filter.append(UInt8(ascii: "#"))
                }
            }
            return filter
        }
    }

    private static func shape(of filter: [UInt8]) -> [Level] {
        TopicCoverage.levels(of: filter).map { level -> Level in
            if level.elementsEqual("#".utf8) { return .multiple }
            return level.elementsEqual("+".utf8) ? .single : .literal
        }
    }
}
