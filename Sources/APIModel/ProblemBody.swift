/// An error, as RFC 9457 describes it.
package struct ProblemBody: ResponseBody {
    package let type = "about:blank"
    package let title: String
    package let status: Int
    package let code, detail: String

    package init(title: String, status: Int, code: String, detail: String) {
        self.title = title
        self.status = status
        self.code = code
        self.detail = detail
    }
}
