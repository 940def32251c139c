import Base

/// Users and the hashes of their passwords, as a file of `htpasswd` has them.
package struct PasswordBook: Sendable, Equatable {
    /// What is wrong with a file.
    package struct Fault: Error, Equatable {
        /// The line, from 1.
        package let line: Int
        /// The fault and its remedy, without any secret.
        package let text: String
    }

    /// The result of checking credentials.
    package enum Verdict: Sendable, Equatable {
        /// The password is the user's.
        case right
        case wrongPassword
        case unknownUser
    }

    private var hashes: [String: PasswordHash] = [:]
    /// Checked in place of the hash of an unknown user, so that the time does not reveal which users exist.
    private var substitute: PasswordHash?

    package init() {}

    /// Reads a file: a line for each user, `NAME:HASH`, of which a further `:` ends the hash; `#` begins a comment.
    package init(file bytes: [UInt8]) throws(Fault) {
        var lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)[...]
        // Editors on Windows write a byte order mark.
        if let first = lines.first, first.starts(with: [0xEF, 0xBB, 0xBF]) { lines[0] = first.dropFirst(3) }
        for (number, bytes) in lines.enumerated() {
            let line = bytes.last == UInt8(ascii: "\r") ? bytes.dropLast() : bytes
            guard let first = line.first(where: { $0 != UInt8(ascii: " ") }), first != UInt8(ascii: "#") else {
                continue
            }
            let parts = line.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            guard parts.count > 1, !parts[0].isEmpty else {
                throw Fault(line: number + 1, text: "must be NAME:HASH, as htpasswd and apus passwd write it")
            }
            let name = String(decoding: parts[0], as: UTF8.self)
            guard let hash = PasswordHash(String(decoding: parts[1], as: UTF8.self)) else {
                throw Fault(
                    line: number + 1,
                    text: "what follows the name is no hash of a password; write it anew by apus passwd or htpasswd -B"
                )
            }
            add(name, hash)
        }
    }

    /// Adds a user; one that is there already keeps its password.
    package mutating func add(_ name: String, _ hash: PasswordHash) {
        if hashes[name] == nil { hashes[name] = hash }
        substitute = substitute ?? hash
    }

    /// These users and others; of two with the same name this one's.
    package func joined(with others: PasswordBook) -> PasswordBook {
        var all = self
        for (name, hash) in others.hashes { all.add(name, hash) }
        return all
    }

    package var count: Int { hashes.count }

    /// The hash of a user; nil for one that is not there.
    package func hash(of name: String) -> PasswordHash? { hashes[name] }

    /// Checks a password, which takes as long as the kind of hash demands.
    package func check(_ credentials: Credentials) -> Verdict {
        guard let hash = hashes[credentials.user] else {
            _ = substitute?.matches(credentials.password)
            return .unknownUser
        }
        return hash.matches(credentials.password) ? .right : .wrongPassword
    }
}

/// A user name and a password as a client has sent them (RFC 7617); never logged.
package struct Credentials: Sendable, Equatable {
    package let user: String
    package let password: [UInt8]

    /// Reads a value of `Authorization`; nil for another scheme, and for a value that is not valid.
    package init?(authorization value: some Collection<UInt8>) {
        guard let text = AuthorizationScheme.credentials(of: value, scheme: "basic"), let bytes = Base64.decode(text),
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

/// The scheme that begins a value of `Authorization` (RFC 9110 section 11.4).
enum AuthorizationScheme {
    /// What follows a scheme, which is given in lower case; nil for another one.
    static func credentials(of value: some Collection<UInt8>, scheme: String) -> [UInt8]? {
        let name = value.prefix(scheme.utf8.count)
        guard name.map({ $0 | 0x20 }) == Array(scheme.utf8) else { return nil }
        let rest = value.dropFirst(name.count)
        guard rest.first == UInt8(ascii: " ") else { return nil }
        return Array(rest.drop { $0 == UInt8(ascii: " ") })
    }
}
