import EventLoops
import Sinks

/// How a command connects to another broker.
package struct RemoteLogin {
    let address: RemoteAddress
    let clientID: String
    /// The limit on each wait for a response.
    let timeout: Duration
    package var user, password: String?
    package var tls: TLSContext?

    package init(_ address: RemoteAddress, clientID: String, timeout: Duration) {
        self.address = address
        self.clientID = clientID
        self.timeout = timeout
    }
}
