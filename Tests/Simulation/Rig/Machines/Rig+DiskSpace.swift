/// Imitates other programs that fill the disks of a rig that measures them.
extension Rig {
    package func fillDisks(leavingAboveReserve bytes: Int) {
        for disk in disks { disk.freeBytes = UInt64(RigDisk.reserve + bytes) }
    }
}
