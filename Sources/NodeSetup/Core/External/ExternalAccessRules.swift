/// The checks of the JWT and callback options that involve several options.
enum ExternalAccessRules {
    /// Returns each error with the option whose origin it is reported at.
    static func problems(_ configuration: Configuration) -> [(option: String, problem: String)] {
        let options = configuration.authentication
        var problems: [(option: String, problem: String)] = []
        func require(_ holds: Bool, _ problem: String) {
            if !holds { problems.append(("authentication.order", problem)) }
        }
        if configuration.loginMethods.contains(.jwt) {
            require(
                options.jwt.hasKeys,
                "authentication.jwt: set secretFile, publicKeyFiles or jwksURL when "
                    + "authentication.order contains 'jwt'")
        } else {
            require(
                !options.jwt.hasKeys,
                "authentication.order: add 'jwt'; otherwise authentication.jwt is never used")
        }
        if configuration.loginMethods.contains(.http) {
            require(
                !options.http.url.isEmpty,
                "authentication.http.url: is required when authentication.order contains 'http'")
        } else {
            require(
                options.http.url.isEmpty,
                "authentication.order: add 'http'; otherwise authentication.http is never used")
        }
        return problems + formatProblems("authentication.http", options.http)
            + formatProblems("authorisation.http", configuration.authorisation.http)
            + PostgresRules.problems(configuration)
    }

    private static func formatProblems(
        _ group: String, _ options: CallbackConfiguration
    ) -> [(option: String, problem: String)] {
        guard options.format == .apus,
            options.effectiveEncoding != .json || !options.parameters.isEmpty
        else { return [] }
        let option = group + (options.parameters.isEmpty ? ".encoding" : ".parameters")
        return [(option, "\(option): does not apply to the format 'apus'; set \(group).format")]
    }

    /// Warnings about options that are valid but probably unsafe.
    static func warnings(_ configuration: Configuration) -> [String] {
        let urls = [
            ("authentication.jwt.jwksURL", configuration.authentication.jwt.jwksURL),
            ("authentication.http.url", configuration.authentication.http.url),
            ("authorisation.http.url", configuration.authorisation.http.url),
        ]
        return urls.filter { isPlainAndRemote($0.1) }.map {
            "\($0.0) has no TLS, so anyone on the network path can read the requests and forge "
                + "the responses; use https"
        } + PostgresRules.warnings(configuration)
    }

    private static func isPlainAndRemote(_ url: String) -> Bool {
        let url = url.lowercased()
        let isLocal = ["localhost", "127.0.0.1", "[::1]"].contains { host in
            [":", "/"].contains { (url + "/").hasPrefix("http://" + host + $0) }
        }
        return url.hasPrefix("http://") && !isLocal
    }
}
