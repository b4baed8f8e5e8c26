import Base
import FoundationEssentials

extension WallTime {
    package static var current: WallTime {
        WallTime(milliseconds: UInt64(max(Date().timeIntervalSince1970, 0) * 1_000))
    }
}
