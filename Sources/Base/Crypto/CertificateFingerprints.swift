import COpenSSL

/// Finds every fingerprint under which one certificate can be presented.
///
/// Anybody can replace a CA's ECDSA signature (r, s) with (r, n - s), where n is the order of the
/// CA's curve. The result is valid too, and has another SHA-256.
package enum CertificateFingerprints {
    /// A certificate does not name its CA's curve, so each one of a fitting size is tried.
    private static let orders: [[UInt8]] = {
        var curves = [EC_builtin_curve](repeating: .init(), count: EC_get_builtin_curves(nil, 0))
        EC_get_builtin_curves(&curves, curves.count)
        let all = curves.compactMap { curve -> [UInt8]? in
            guard let group = EC_GROUP_new_by_curve_name(curve.nid) else { return nil }
            defer { EC_GROUP_free(group) }
            let order = EC_GROUP_get0_order(group)
            var bytes = [UInt8](repeating: 0, count: Int(BN_num_bits(order) + 7) / 8)
            BN_bn2bin(order, &bytes)
            return bytes
        }
        return all.indices.filter { !all[..<$0].contains(all[$0]) }.map { all[$0] }
    }()
    /// One signature in 2^48 has an r that is shorter than its order by more.
    private static let slackBytes = 6

    /// The SHA-256 of the certificate, and then those of its possible twins.
    package static func all(of der: [UInt8]) -> [[UInt8]] {
        let parts = elements(of: der[...]).first.map { elements(of: $0.contents) } ?? []
        let signature = parts.count == 3 ? elements(of: parts[2].contents.dropFirst()) : []
        let numbers = signature.first.map { elements(of: $0.contents) } ?? []
        guard numbers.count == 2 else { return [Digest.sha256(der)] }
        let size = numbers[0].contents.drop { $0 == 0 }.count
        let twins = orders.filter { size...size + slackBytes ~= $0.count }.compactMap { order in
            subtract(numbers[1].contents, from: order).map { s in
                let pair = element(0x30, numbers[0].whole + element(0x02, s))
                return element(0x30, parts[0].whole + parts[1].whole + element(0x03, [0] + pair))
            }
        }
        return ([der] + twins).map { Digest.sha256($0) }
    }

    /// The contents of a DER integer. Nil if the difference is not positive.
    private static func subtract(_ number: ArraySlice<UInt8>, from order: [UInt8]) -> [UInt8]? {
        var (digits, rest, borrow) = (order, number.drop { $0 == 0 }, 0)
        for index in digits.indices.reversed() {
            let difference = Int(digits[index]) - Int(rest.popLast() ?? 0) - borrow
            (digits[index], borrow) = (
                UInt8(truncatingIfNeeded: difference), difference < 0 ? 1 : 0
            )
        }
        let result = digits.drop { $0 == 0 }
        guard borrow == 0, rest.isEmpty, let first = result.first else { return nil }
        return (first < 0x80 ? [] : [0]) + result
    }

    /// The consecutive DER elements, up to the first invalid one.
    private static func elements(of bytes: ArraySlice<UInt8>) -> [(
        whole: ArraySlice<UInt8>, contents: ArraySlice<UInt8>
    )] {
        var (rest, found) = (bytes, [(whole: ArraySlice<UInt8>, contents: ArraySlice<UInt8>)]())
        while let mark = rest.dropFirst().first, mark <= 0x84 {
            let digits = rest.dropFirst(2).prefix(mark < 0x80 ? 0 : Int(mark - 0x80))
            let length = mark < 0x80 ? Int(mark) : digits.reduce(0) { $0 << 8 | Int($1) }
            let size = 2 + digits.count + length
            guard size <= rest.count else { break }
            found.append((rest.prefix(size), rest.prefix(size).suffix(length)))
            rest = rest.dropFirst(size)
        }
        return found
    }

    private static func element(_ tag: UInt8, _ contents: some Collection<UInt8>) -> [UInt8] {
        let digits = withUnsafeBytes(of: contents.count.bigEndian) { Array($0.drop { $0 == 0 }) }
        let length =
            contents.count < 0x80 ? [UInt8(contents.count)] : [0x80 | UInt8(digits.count)] + digits
        return [tag] + length + contents
    }
}
