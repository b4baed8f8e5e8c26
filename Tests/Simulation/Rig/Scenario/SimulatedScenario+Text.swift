import Base

/// Prints and parses a scenario. A line that begins with `#` is a comment.
extension SimulatedScenario: CustomStringConvertible {
    /// Says what is wrong with the text of a scenario.
    package struct SyntaxError: Error, CustomStringConvertible {
        package let description: String
    }

    package var description: String {
        var lines = ["seed \(seed)"] + changedSettings.map { "\($0) \(self[$0])" }
        lines.append((["workloads"] + workloads.map(\.rawValue)).joined(separator: " "))
        for workload in workloads where traits[workload] != nil {
            let names = Trait.allCases.filter(traits(of: workload).contains).map(\.rawValue)
            lines.append((["traits", workload.rawValue] + names).joined(separator: " "))
        }
        lines += faults.map(\.description) + marks.map { "reaches \($0)" }
        if let expectedFailure { lines.append("fails " + expectedFailure) }
        return lines.joined(separator: "\n")
    }

    package init(parsing text: String) throws(SyntaxError) {
        self.init()
        for line in text.split(whereSeparator: \.isNewline) where !line.hasPrefix("#") {
            let words = line.split(whereSeparator: \.isWhitespace).map(String.init)
            guard let name = words.first, !read(name, Array(words.dropFirst())) else { continue }
            throw SyntaxError(
                description: "'\(line)' is no valid setting, list of workloads or traits, or fault")
        }
        if let problem { throw SyntaxError(description: problem) }
    }

    private mutating func read(_ name: String, _ words: [String]) -> Bool {
        let value = words.joined(separator: " ")
        if name == "seed", let number = UInt64(value) {
            seed = number
        } else if name == "workloads" {
            workloads = words.compactMap(WorkloadKind.init)
            return Set(workloads).count == words.count
        } else if name == "traits", let workload = words.first.flatMap(WorkloadKind.init) {
            let named = Set(words.dropFirst().compactMap(Trait.init))
            traits[workload] = named
            return !named.isEmpty && named.count == words.count - 1
        } else if name == "reaches", let mark = SimulationMark(named: value) {
            marks.append(mark)
        } else if name == "fails" {
            expectedFailure = value
        } else if let fault = Fault(name, fields: words) {
            faults.append(fault)
        } else if let setting = Setting.allCases.first(where: { "\($0)" == name }),
            let number = UInt32(value)
        {
            self[setting] = Int(number)
        } else {
            return false
        }
        return true
    }
}
