import HTTP

extension RequestHead {
    /// True if a browser sent the request for a page that this listener did not serve.
    ///
    /// A page cannot choose its `Origin` or `Host` header. The ports must match too, because other
    /// programs on this host may serve pages. The caller must still check the host name: after DNS
    /// rebinding, both headers name the foreign site.
    var isFromForeignPage: Bool {
        guard let origin = fields["origin"] else { return false }
        guard let host else { return true }
        return origin != "http://\(host)" && origin != "https://\(host)"
    }
}
