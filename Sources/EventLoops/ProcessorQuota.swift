import Base

/// How many processors a control group lets a process use.
///
/// Version 2: `cpu.max` holds "quota period" or "max period"; the smallest quota between the
/// process's group and the root counts. Version 1: two files with the same numbers.
package enum ProcessorQuota {
    /// Whole processors, rounded up; nil without a quota.
    package static var ofThisProcess: Int? { groupQuota { System.text(ofFile: $0) } }

    /// `read` gives the content of a file of the kernel.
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
