/// How the log and the API name the parts of a reload that belong to no `NodeService`.
package enum ReloadSubject {
    package static let access = "users, rules and tenants"
    package static let certificates = "certificates"
    package static let clusterKeys = "cluster keys"
}
