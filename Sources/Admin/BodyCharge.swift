/// The room for one large body of a request or a response, in its owner's part of `RequestSlots`.
/// It ends with this object, on any thread.
package final class BodyCharge: Sendable {
    private let byteCount: Int
    private let owner: RequestSlots.Owner
    private let state: AdminState

    /// Returns nil if the owner must wait for its other large bodies, or for those of others.
    init?(_ byteCount: Int, for owner: RequestSlots.Owner, in state: AdminState) {
        guard state.takeLarge(byteCount, for: owner) else { return nil }
        self.byteCount = byteCount
        self.owner = owner
        self.state = state
    }

    deinit { state.releaseLarge(byteCount, for: owner) }
}
