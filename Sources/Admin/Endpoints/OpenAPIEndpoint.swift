/// Serves the OpenAPI document.
enum OpenAPIEndpoint {
    static func document(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        APIResponse(status: .ok, contentType: "application/json", body: AdminServer.openAPI)
    }
}
