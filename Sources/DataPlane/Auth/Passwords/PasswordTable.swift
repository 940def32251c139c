package import Base
import HTTPWire

/// User names and password hashes, as in an `htpasswd` file.
package struct PasswordTable: Sendable, Equatable {
    /// An error in a password file.
    package struct ParseError: Error, Equatable {
        /// The 1-based line number of the error in the password file.
        package let line: Int
        /// A description of the password file error and how to fix it.
        ///
        /// Contains no secrets.
        package let message: String
    }

    /// The result of checking credentials.
    package enum CheckResult: Sendable, Equatable {
        /// The password is correct.
        case valid
        case wrongPassword
        case unknownUser
    }

    private var hashesByUser: [String: PasswordHash] = [:]
    /// A dummy hash that is verified for unknown users, so that timing does not reveal which users exist.
    private var decoyHash: PasswordHash?

    package init() {}

    /// Parses one `NAME:HASH` per line.
    ///
    /// A second `:` ends the hash, and `#` starts a comment.
    package init(file: TextFile) throws(ParseError) {
        for (number, line) in file.lines.enumerated() {
            guard let first = line.first(where: { $0 != UInt8(ascii: " ") }), first != UInt8(ascii: "#") else {
                continue
            }
            let parts = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            guard parts.count > 1, !parts[0].isEmpty else {
                throw ParseError(line: number + 1, message: "must be NAME:HASH, as htpasswd and apus passwd write it")
            }
            let name = String(decoding: parts[0], as: UTF8.self)
            guard let hash = PasswordHash(String(decoding: parts[1], as: UTF8.self)) else {
                throw ParseError(
                    line: number + 1,
                    message: "invalid password hash for user \(name.prefix(64).debugDescription); "
                        + "regenerate it with apus passwd or htpasswd -B"
                )
            }
            add(user: name, hash: hash)
        }
    }

    /// Adds a user.
    ///
    /// An existing user keeps their password.
    package mutating func add(user: String, hash: PasswordHash) {
        if hashesByUser[user] == nil { hashesByUser[user] = hash }
        decoyHash = decoyHash ?? hash
    }

    package var userCount: Int { hashesByUser.count }

    /// The user's hash, if the user exists.
    package func hash(ofUser name: String) -> PasswordHash? { hashesByUser[name] }

    /// Checks a password.
    ///
    /// This can be slow, depending on the hash algorithm.
    package func check(_ credentials: BasicCredentials) -> CheckResult {
        guard let hash = hashesByUser[credentials.user] else {
            _ = decoyHash?.matches(credentials.password)
            return .unknownUser
        }
        return hash.matches(credentials.password) ? .valid : .wrongPassword
    }
}

/// HTTP Basic credentials (RFC 7617).
///
/// Never logged.
package struct BasicCredentials: Sendable, Equatable {
    package let user: String
    package let password: [UInt8]

    /// Parses an Authorization header value; nil if it is invalid or uses another scheme.
    package init?(authorization value: UnsafeRawBufferPointer) {
        guard let text = AuthorizationScheme.credentials(inHeader: value, scheme: "basic"),
            let bytes = Base64.decode(text),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        user = String(decoding: bytes[..<colon], as: UTF8.self)
        password = Array(bytes[(colon + 1)...])
    }

    package init(user: String, password: [UInt8]) {
        self.user = user
        self.password = password
    }
}

/// The authentication scheme at the start of an Authorization header value (RFC 9110 section 11.4).
enum AuthorizationScheme {
    /// The credentials after the lowercase `scheme`; nil if the value uses another scheme.
    static func credentials(inHeader value: UnsafeRawBufferPointer, scheme: StaticString) -> UnsafeRawBufferPointer? {
        var end: Int = scheme.utf8CodeUnitCount
        guard value.count > end, value[end] == UInt8(ascii: " "),
            ASCII.equals(UnsafeRawBufferPointer(rebasing: value[..<end]), lowercase: UnsafeRawBufferPointer(scheme))
        else { return nil }
        while end < value.count, value[end] == UInt8(ascii: " ") { end += 1 }
        return UnsafeRawBufferPointer(rebasing: value[end...])
    }
}
