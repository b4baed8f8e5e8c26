import Base

/// A user of one tenant, who logs in with a password. The value is the text of the password hash.
package struct StoredUser: StoredRecord {
    package static let kind = StoredKind.user

    package var tenant: TenantName
    /// The name within the tenant, without a `tenant/` prefix.
    package var name: String
    package var password: PasswordEntry

    package init(tenant: TenantName, name: String, password: PasswordEntry) {
        self.tenant = tenant
        self.name = name
        self.password = password
    }

    package var key: StoredKey { .user(name, in: tenant) }

    package var problem: String? {
        if let problem = PasswordTable.problem(withUser: name) { return problem }
        guard hashMemoryBytes > StoredLimits.hashMemoryBytesMax else { return nil }
        return "the password hash needs more than \(StoredLimits.hashMemoryBytesMax >> 20) MiB "
            + "to verify; set the password again"
    }

    private var hashMemoryBytes: Int {
        switch password {
        case .scrypt(let logCost, let blockSize, _, _, _): (128 * blockSize) << logCost
        case .argon2id(let memoryKiB, _, _, _, _): Int(memoryKiB) << 10
        case .pbkdf2, .scram, .mosquitto, .sha512, .bcrypt, .salted, .secret: 0
        }
    }

    package var value: [UInt8] { Array(password.text.utf8) }

    package init?(key: StoredKey, value: [UInt8]) {
        guard let tenant = key.tenant,
            let password = PasswordEntry(text: String(decoding: value, as: UTF8.self))
        else { return nil }
        self.init(
            tenant: tenant, name: String(decoding: key.name, as: UTF8.self), password: password)
    }
}
