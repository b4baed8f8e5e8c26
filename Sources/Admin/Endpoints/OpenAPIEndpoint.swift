/// Serves the OpenAPI document.
enum OpenAPIEndpoint {
    static let routes = [
        Route("GET", "/api/v1/openapi.json", role: .viewer, scope: .anyKey, document)
    ]

    static func document(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        APIResponse(status: .ok, contentType: "application/json", body: AdminServer.openAPI)
    }
}
