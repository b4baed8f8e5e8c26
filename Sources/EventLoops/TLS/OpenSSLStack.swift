import COpenSSL

/// Reads the arrays that OpenSSL calls stacks.
enum OpenSSLStack {
    /// Returns the elements without retaining them.
    static func elements(of stack: OpaquePointer?) -> [OpaquePointer] {
        (0..<max(OPENSSL_sk_num(stack), 0)).compactMap {
            OpaquePointer(OPENSSL_sk_value(stack, $0))
        }
    }
}
