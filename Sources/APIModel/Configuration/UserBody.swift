import Policy

/// A stored user.
package struct UserBody: ResponseBody {
    package let name: String
    package let tenant: String
    package let algorithm: String
    package let revision: UInt64
    package var secret: String?
    package var warnings: [String]?

    package init(_ user: StoredUser, _ revision: UInt64) {
        name = user.name
        tenant = user.tenant.text
        algorithm =
            switch user.password {
            case .scrypt: "scrypt"
            case .pbkdf2: "pbkdf2"
            case .scram: "scram"
            case .mosquitto: "mosquitto"
            case .sha512: "sha512"
            case .argon2id: "argon2id"
            case .bcrypt: "bcrypt"
            case .salted: "salted"
            case .secret: "secret"
            }
        self.revision = revision
    }
}

/// A user with the hash of its password, as an import takes it.
package struct ExportedUserBody: ResponseBody {
    package let tenant, name, passwordHash: String

    package init(_ user: StoredUser) {
        tenant = user.tenant.text
        name = user.name
        passwordHash = user.password.text
    }
}

/// The password of a user to store.
package struct UserRequestBody: Decodable {
    package let password, passwordHash, algorithm, tenant: String?
    package let generate: Bool?
}

/// Users to store.
package struct UserImportBody: Decodable {
    /// One of them.
    package struct User: Decodable {
        package var name: String
        package var tenant, password, passwordHash: String?
        package var generate: Bool?
    }

    package var users: [User]
    package var keepExisting: Bool?
}
