/// The limits on the resources that backups and restores use.
package enum BackupLimits {
    /// The maximum number of open exports on one node. A backup uses one at a time.
    package static let exportsMax = 8
    /// An export is closed if it is not read for this long, because it keeps deleted rows on disk.
    package static let exportIdleTime = Duration.seconds(60)
    /// The maximum number of jobs that wait for the export thread.
    package static let jobsMax = 64
    /// The maximum size of the part of an export that one admin request returns.
    package static let partBytesMax = 512 << 10
    /// A restore writes the rows that it has collected for a store once they take this much memory.
    package static let loadBytesMax = 32 << 20
    /// The maximum size of a row in a backup: twice the largest MQTT packet.
    package static let rowBytesMax = 512 << 20
}
