import Synchronization

/// The bearer tokens that the admin API accepts, as of the last reload.
package final class AdminTokens: Sendable {
    private let tokenFilePath: String
    private let tokens: Mutex<[[UInt8]]>

    /// Reads a token file.
    ///
    /// - Parameter tokenFilePath: The file, which is read again on each reload.
    /// - Throws: ``TokenFile/LoadError``.
    package init(tokenFilePath: String) throws(TokenFile.LoadError) {
        self.tokenFilePath = tokenFilePath
        self.tokens = Mutex(try Self.readTokens(fromFile: tokenFilePath))
    }

    /// Reads the file again without applying it.
    ///
    /// - Returns: A closure that activates the new tokens.
    /// - Throws: ``TokenFile/LoadError``. The previous tokens stay valid.
    package func prepareReload() throws(TokenFile.LoadError) -> @Sendable () -> Void {
        let tokens = try Self.readTokens(fromFile: tokenFilePath)
        return { self.tokens.withLock { $0 = tokens } }
    }

    /// Whether the `Authorization` header contains a valid token (RFC 6750, section 2.1).
    func accepts(authorizationHeaders: [String]) -> Bool {
        Self.matches(authorizationHeaders, anyOf: tokens.withLock { $0 })
    }

    static func matches(_ authorizationHeaders: [String], anyOf tokens: [[UInt8]]) -> Bool {
        guard authorizationHeaders.count == 1 else { return false }
        let parts = authorizationHeaders[0].split(separator: " ", maxSplits: 1)
        guard parts.count == 2, parts[0].lowercased() == "bearer" else { return false }
        let presented = Array(parts[1].drop { $0 == " " }.utf8)
        // Compare all tokens even after a match, so timing does not reveal which one matched.
        return tokens.reduce(false) { found, expected in
            Self.constantTimeEquals(expected, presented) || found
        }
    }

    /// Generates a token from 128 random bits.
    static func randomToken() -> String {
        var random = SystemRandomNumberGenerator()
        return (0..<2).map { _ in
            let digits = String(random.next() as UInt64, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }

    /// Compares in a time that depends only on the length of `presented`, so timing does not leak where the values differ.
    static func constantTimeEquals(_ expected: [UInt8], _ presented: [UInt8]) -> Bool {
        guard !expected.isEmpty else { return false }
        var difference = expected.count ^ presented.count
        for (index, byte) in presented.enumerated() { difference |= Int(byte ^ expected[index % expected.count]) }
        return difference == 0
    }

    private static func readTokens(fromFile path: String) throws(TokenFile.LoadError) -> [[UInt8]] {
        try TokenFile.read(at: path).map { Array($0.utf8) }
    }
}
