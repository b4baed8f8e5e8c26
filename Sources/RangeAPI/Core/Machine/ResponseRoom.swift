/// Whether a host has the memory for the response to a query.
package enum ResponseRoom: Sendable {
    case available
    /// The machine must do nothing. The host passes it the query again when there is room.
    case later
    /// The query has waited too long. The machine must respond that it is busy.
    case exhausted

    /// A response of up to this size never waits.
    package static var smallBytesMax: Int { 64 << 10 }
}
