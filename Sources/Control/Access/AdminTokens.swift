import Synchronization

/// The bearer tokens that the admin API accepts, as of the last reload.
package final class AdminTokens: Sendable {
    private let path: String
    private let tokens: Mutex<[[UInt8]]>

    /// Reads a token file.
    ///
    /// - Parameter path: The file, which is read again on each reload.
    /// - Throws: ``TokenFile/LoadError``.
    package init(path: String) throws(TokenFile.LoadError) {
        self.path = path
        self.tokens = Mutex(try Self.read(path))
    }

    /// Reads the file again without applying it.
    ///
    /// - Returns: A closure that activates the new tokens.
    /// - Throws: ``TokenFile/LoadError``. The previous tokens stay valid.
    package func prepareReload() throws(TokenFile.LoadError) -> @Sendable () -> Void {
        let tokens = try Self.read(path)
        return { self.tokens.withLock { $0 = tokens } }
    }

    /// Whether the `Authorization` header contains a valid token (RFC 6750, section 2.1).
    func accepts(_ authorization: [String]) -> Bool {
        guard authorization.count == 1 else { return false }
        let parts = authorization[0].split(separator: " ", maxSplits: 1)
        guard parts.count == 2, parts[0].lowercased() == "bearer" else { return false }
        let given = Array(parts[1].drop { $0 == " " }.utf8)
        // Compare all tokens even after a match, so timing does not reveal which one matched.
        return tokens.withLock { $0 }.reduce(false) { found, expected in
            Self.constantTimeEquals(expected, given) || found
        }
    }

    /// Compares in a time that depends only on the length of `given`, so timing does not leak where the values differ.
    static func constantTimeEquals(_ expected: [UInt8], _ given: [UInt8]) -> Bool {
        guard !expected.isEmpty else { return false }
        var difference = expected.count ^ given.count
        for (index, byte) in given.enumerated() { difference |= Int(byte ^ expected[index % expected.count]) }
        return difference == 0
    }

    private static func read(_ path: String) throws(TokenFile.LoadError) -> [[UInt8]] {
        try TokenFile.read(at: path).map { Array($0.utf8) }
    }
}
