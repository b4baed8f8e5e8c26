import Base
import EventLoops
import HTTP

/// Appends responses to the output of connections. Confined to their loop.
final class ResponseWriter {
    /// What a request means for the form of its response.
    struct Form {
        var omitsBody = false
        var isHTTP10 = false
        var keepsConnection = false
    }

    /// A larger body is encrypted only as fast as the client reads it.
    private static let copiedBodyBytesMax = 16 << 10

    private let loop: EventLoop
    private var encoder = ResponseEncoder()

    init(_ loop: EventLoop) { self.loop = loop }

    func writeContinue(to connection: ConnectionID) {
        ResponseEncoder.continueResponse.withUnsafeBytes { loop.append(connection, $0) }
    }

    func write(_ response: APIResponse, _ form: Form, to connection: ConnectionID) {
        encodeHead(of: response, form)
        loop.append(connection, encoder.bytes)
        guard !form.omitsBody else { return }
        response.body.withUnsafeBytes { body in
            guard body.count > Self.copiedBodyBytesMax else { return loop.append(connection, body) }
            let block = SharedBlock.copy(of: body)
            loop.appendShared(connection, block, 0..<block.count)
            block.release()
        }
    }

    private func encodeHead(of response: APIResponse, _ form: Form) {
        encoder.begin(response.status, at: loop.wallTime)
        if let type = response.contentType { encoder.add("Content-Type", type) }
        if response.status != .noContent {
            encoder.add("Content-Length", String(response.body.count))
        }
        encoder.add("Cache-Control", "no-store")
        encoder.add("X-Content-Type-Options", "nosniff")
        if !form.keepsConnection || form.isHTTP10 {
            encoder.add("Connection", form.keepsConnection ? "keep-alive" : "close")
        }
        for field in response.headers { encoder.add(field.name, field.value) }
        encoder.finish()
    }
}

extension ResponseWriter.Form {
    init(_ head: RequestHead) {
        self.init(
            omitsBody: head.method == "HEAD", isHTTP10: head.isHTTP10,
            keepsConnection: head.keepsConnection)
    }
}
