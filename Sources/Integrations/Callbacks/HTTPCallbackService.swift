import NodeSetup
import Policy

/// Sends the requests of one callback URL, each in a background task, and parses the responses.
struct HTTPCallbackService: CallbackService {
    typealias Response = CallbackResponse

    static let subject = "the callback"
    static let requestTooLong = Result<Response, CallbackFailure>.success(.requestTooLong)

    private let options: CallbackConfiguration
    private let parser: ResponseParser
    private let client: OutboundHTTP

    /// `name` is the option group.
    static func callback(
        _ name: String, _ options: CallbackConfiguration, _ purpose: RequestTemplate.Purpose,
        _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) -> Callback<Self> {
        try ExternalAccessLoader.check(url: options.url, name + ".url")
        let route = try OutboundRoute(options.outbound, group: name, tokenFile: options.tokenFile)
        let client = OutboundHTTP(
            route, connectionsMax: options.connections, requestsMax: options.connections)
        let service = Self(
            options: options, parser: ResponseParser(options, purpose), client: client)
        let limits = CallbackLimits(
            connections: options.connections, timeout: options.timeout, cacheTime: options.cacheTime
        )
        return Callback(name, service, limits, environment)
    }

    func send(_ body: [UInt8], begin: @escaping @Sendable () -> Completion?) {
        BackgroundTasks.start {
            guard let completion = begin() else { return }
            let result = await send(body)
            completion(result.flatMap(decision), Outage(result))
        }
    }

    private func decision(_ response: OutboundHTTP.Response) -> Result<Response, CallbackFailure> {
        do {
            var decision = try parser.parse(response)
            decision.bytes = response.body.count
            return .success(decision)
        } catch {
            return .failure(error)
        }
    }

    private func send(_ body: [UInt8]) async -> Result<OutboundHTTP.Response, OutboundHTTP.Failure>
    {
        var request = OutboundHTTP.Request(
            url: options.url, timeout: options.timeout,
            responseBytesMax: CallbackLimits.responseBytesMax)
        if options.effectiveEncoding == .query {
            let base = String(options.url.prefix { $0 != "#" })
            request.url =
                base + (base.contains("?") ? "&" : "?") + String(decoding: body, as: UTF8.self)
        } else {
            let type = options.effectiveEncoding == .form ? "x-www-form-urlencoded" : "json"
            (request.headers, request.body) = ([("Content-Type", "application/" + type)], body)
        }
        do {
            return .success(try await client.send(request))
        } catch {
            return .failure(error)
        }
    }
}
