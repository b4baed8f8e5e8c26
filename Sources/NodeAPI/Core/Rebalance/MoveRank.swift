/// How suitable a connection is for being moved. A node sheds the lower ranks first.
package enum MoveRank: Int, CaseIterable {
    /// It loses nothing, and can be told where to go.
    case directed
    /// It loses nothing, but only a load balancer or its own list of servers can lead it elsewhere.
    case undirected
    /// Its session may end with the connection, while it subscribes or publishes.
    case atRisk

    package static var zeros: [Int] { allCases.map { _ in 0 } }
}
