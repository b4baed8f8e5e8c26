import Base

/// The resources of the host, read at startup. A value that could not be read is nil.
package struct HostResources: Equatable, Sendable {
    /// The process's limit on open files and sockets, after raising it as far as permitted.
    package var descriptorLimit: UInt64
    /// The kernel's limit on a listener's backlog (net.core.somaxconn).
    package var listenQueueMax: Int?
    /// The bytes that all TCP sockets on the host may use (the last value of net.ipv4.tcp_mem).
    package var socketMemory: UInt64?
    /// The host's memory in bytes, or the control group's limit if that is lower.
    package var memory: UInt64?
    /// The free bytes on the file system of the data directory.
    package var diskFree: UInt64?
    /// The kernel's clock source.
    package var clockSource: String?
    package var wallTime: WallTime

    package init(descriptorLimit: UInt64, wallTime: WallTime) {
        self.descriptorLimit = descriptorLimit
        self.wallTime = wallTime
    }
}
