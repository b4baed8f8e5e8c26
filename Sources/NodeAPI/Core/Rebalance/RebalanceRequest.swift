import Base

/// An admin request to the first worker of a node. The response holds the node's `RebalanceRun`,
/// or is `done` if it has none. Before cluster version 3 it is refused with `nodeNeeded`.
package enum RebalanceRequest: Equatable, Sendable {
    case show
    /// Refused with `moved` while a run is in progress.
    case start(RebalanceOptions)
    /// Offers a copy from another node, or one that has been stopped.
    case merge(RebalanceRun)

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .show: writer.append(1)
        case .start(let options):
            writer.append(2)
            options.encode(into: &writer)
        case .merge(let run):
            writer.append(3)
            run.encode(into: &writer)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch try reader.readUInt8(bytes) {
        case 1: self = .show
        case 2: self = .start(try RebalanceOptions(bytes, &reader))
        case 3: self = .merge(try RebalanceRun(bytes, &reader))
        default: throw ByteShortage()
        }
    }
}
