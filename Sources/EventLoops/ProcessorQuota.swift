import Base

/// The number of processors that the process's cgroup CPU quota allows.
///
/// In cgroup version 2, `cpu.max` holds "quota period" or "max period". The smallest quota from the
/// process's group up to the root applies. Version 1 has the same two numbers in separate files.
package enum ProcessorQuota {
    /// The quota in whole processors, rounded up, or nil if there is no quota.
    package static var ofThisProcess: Int? { groupQuota { System.text(ofFile: $0) } }

    /// `read` returns the content of a kernel file.
    package static func groupQuota(read: (String) -> String?) -> Int? {
        let groups = read("/proc/self/cgroup") ?? ""
        if let quota = smallest(in: ControlGroup.paths(to: "cpu.max", in: groups).map(read)) {
            return quota
        }
        return ControlGroup.paths(to: "cpu.cfs_", controller: "cpu", in: groups).compactMap {
            version1(quota: read($0 + "quota_us"), period: read($0 + "period_us"))
        }.min()
    }

    package static func smallest(in files: [String?]) -> Int? {
        files.compactMap { $0.flatMap(version2) }.min()
    }

    package static func version2(_ text: String) -> Int? {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard words.count == 2, let quota = Int(words[0]), let period = Int(words[1]) else {
            return nil
        }
        return processors(quota, period)
    }

    package static func version1(quota: String?, period: String?) -> Int? {
        guard let quota = quota?.split(whereSeparator: \.isWhitespace).first.flatMap({ Int($0) }),
            let period = period?.split(whereSeparator: \.isWhitespace).first.flatMap({ Int($0) })
        else { return nil }
        return processors(quota, period)
    }

    private static func processors(_ quota: Int, _ period: Int) -> Int? {
        guard quota > 0, period > 0 else { return nil }
        return max((quota + period - 1) / period, 1)
    }
}
