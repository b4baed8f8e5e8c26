import NodeAPI
import Policy

/// Work that takes several rounds of requests to the node. It does no I/O and reads no clock, so
/// the same code runs in a request's thread, in a supervisor and in the simulator.
package protocol Procedure {
    /// `responses` are those to the last step's requests, in order; a request that has timed out
    /// has a refusal. `configuration` is this node's copy, which may be outdated.
    mutating func advance(_ responses: [AdminResponse], _ configuration: StoredConfiguration)
        -> ProcedureStep
}

/// What must happen before a `Procedure` is advanced again.
package enum ProcedureStep: Equatable {
    case send([NodeRequest])
    case pause
    case done
}

/// Carries requests to one worker of this node.
package protocol RequestPort {
    /// Returns the number of the response.
    func post(_ request: NodeRequest) -> UInt32
    /// Returns the response once, if it has arrived.
    func take(_ number: UInt32) -> AdminResponse?
    /// Gives up waiting for a response.
    func forget(_ number: UInt32)
}

extension AdminResponse {
    /// The result of a `ConnectorRequest` or a `RepairRequest`, or nil if it has failed.
    package var bytes: [UInt8]? { if case .bytes(let bytes) = self { bytes } else { nil } }

    var isRefusal: Bool { if case .refused = self { true } else { false } }
}
