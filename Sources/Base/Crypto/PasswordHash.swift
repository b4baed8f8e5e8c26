import CArgon2
import COpenSSL

/// Password hashing functions. Each call deliberately takes milliseconds, so never call them on a
/// loop.
///
/// A nil result means that the parameters are out of range or need more memory than allowed.
/// Parameters may come from a password file, so this is an ordinary result and not an invariant
/// violation.
package enum PasswordHash {
    /// Higher iteration counts are rejected, so that a typo in a file cannot stall a node.
    package static let iterationsMax = 100_000_000
    /// The default memory limit of one scrypt call.
    package static let scryptBytesMax = 64 << 20

    /// PBKDF2 with HMAC-SHA512 (RFC 8018), as used by mosquitto's `$7$` entries.
    package static func pbkdf2SHA512(
        password: [UInt8], salt: [UInt8], iterations: Int, count: Int
    ) -> [UInt8]? {
        guard iterations >= 1, iterations <= iterationsMax, count >= 1, count <= 1024 else {
            return nil
        }
        var key = [UInt8](repeating: 0, count: count)
        let status = withCharacters(password) { characters in
            PKCS5_PBKDF2_HMAC(
                characters.baseAddress, Int32(characters.count), salt, Int32(salt.count),
                Int32(iterations), EVP_sha512(), Int32(count), &key)
        }
        return status == 1 ? key : nil
    }

    /// scrypt (RFC 7914). `cost` is N, a power of two above 1; memory is 128 * cost * blockSize.
    package static func scrypt(
        password: [UInt8], salt: [UInt8], cost: Int, blockSize: Int, parallelism: Int,
        count: Int, memoryBytesMax: Int = scryptBytesMax
    ) -> [UInt8]? {
        guard cost > 1, cost & (cost - 1) == 0, blockSize >= 1, parallelism >= 1,
            count >= 1, count <= 1024, memoryBytesMax > 0
        else { return nil }
        var key = [UInt8](repeating: 0, count: count)
        let status = withCharacters(password) { characters in
            EVP_PBE_scrypt(
                characters.baseAddress, characters.count, salt, salt.count, UInt64(cost),
                UInt64(blockSize), UInt64(parallelism), UInt64(memoryBytesMax), &key, count)
        }
        if status != 1 { ERR_clear_error() }
        return status == 1 ? key : nil
    }

    /// Argon2id, version 1.3 (RFC 9106). Allocates `memoryKiB` and starts one thread per lane.
    package static func argon2id(
        password: [UInt8], salt: [UInt8], memoryKiB: UInt32, passes: UInt32, lanes: UInt32,
        count: Int
    ) -> [UInt8]? {
        guard count >= 4, count <= 1024 else { return nil }
        var key = [UInt8](repeating: 0, count: count)
        let status = argon2id_hash_raw(
            passes, memoryKiB, lanes, password, password.count, salt, salt.count, &key, count)
        return status == ARGON2_OK.rawValue ? key : nil
    }

    /// Passes the password as a non-null `CChar` buffer, because OpenSSL gives a null pointer a
    /// special meaning.
    private static func withCharacters(
        _ password: [UInt8], _ body: (UnsafeBufferPointer<CChar>) -> Int32
    ) -> Int32 {
        let terminated = password + [0]
        return terminated.withUnsafeBytes { bytes in
            let characters = bytes.bindMemory(to: CChar.self)
            return body(UnsafeBufferPointer(rebasing: characters[..<password.count]))
        }
    }
}
