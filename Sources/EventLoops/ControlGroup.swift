/// Locates the files that hold the resource limits of this process's control groups (cgroups).
///
/// ```
///   /proc/self/cgroup   0::/a/b          version 2: /sys/fs/cgroup/a/b/FILE
///                       9:memory:/a/b    version 1: /sys/fs/cgroup/memory/a/b/FILE
/// ```
/// The limits of every group from the process's own up to the root apply. In a container, some of
/// the paths do not exist, and the root is the container's own group.
package enum ControlGroup {
    /// Returns the paths of `file` in each group from the process's own up to the root. `groups` is
    /// the content of /proc/self/cgroup. `controller` is empty for cgroup version 2.
    package static func paths(
        to file: String, controller: String = "", in groups: String
    ) -> [String] {
        guard let own = group(of: controller, in: groups) else { return [] }
        let root = controller.isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/\(controller)"
        var parts = own.split(separator: "/")
        var paths: [String] = []
        while true {
            let group = parts.map { "/\($0)" }.joined()
            paths.append("\(root)\(group)/\(file)")
            if parts.isEmpty { return paths }
            parts.removeLast()
        }
    }

    private static func group(of controller: String, in groups: String) -> Substring? {
        for line in groups.split(separator: "\n") {
            let fields = line.split(
                separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            let controllers = fields[1].split(separator: ",", omittingEmptySubsequences: false)
            if controllers.contains(where: { $0 == controller }) { return fields[2] }
        }
        return nil
    }
}
