import EventLoops

/// The settings of an HTTP listener's loop and socket.
extension AdminOptions {
    private static let plainTextRefusal =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
        + "this port uses TLS; connect with https://\n"

    var loopOptions: LoopOptions {
        // A ring would take locked memory from the workers, whose loops start later. It could also
        // keep the port bound for a moment after a restart, which binds this port first.
        var loop = LoopOptions(poller: .epoll)
        loop.threadName = "http"
        // The loop starts the threads of Swift's pool, which would inherit its processor.
        loop.pinsThreads = false
        loop.acceptsPerTurn = AdminLimits.acceptsPerTurn
        // Until the end of the TLS handshake. A record of any size fits besides this.
        loop.inputLimit = AdminLimits.connectionBytes
        loop.handshakeTime = headTime
        // Many clients read a refusal only after they have sent their whole body.
        loop.lingerRenewal = silenceTime
        // Every response then ends with `outputDrained`.
        loop.outputHigh = 1
        loop.outputLow = 0
        // `OpenConnections` bounds the handshakes. With a lower limit, peers that stall theirs
        // would keep a health check waiting.
        loop.tls.handshakesMax = loop.connectionsMax
        loop.tls.listenerHandshakesMax = loop.connectionsMax
        return loop
    }

    var listenerOptions: ListenerOptions {
        var listener = ListenerOptions(address: ListenerAddress(address))
        listener.backlog = AdminLimits.backlog
        listener.proxy = proxyProtocol ? ProxyOptions(trusted: trustedNetworks) : nil
        listener.tls = tls
        listener.admitsBeforeProxyHeader = true
        listener.allowsHalfClose = true
        listener.plainTextRefusal = Self.plainTextRefusal
        return listener
    }
}
