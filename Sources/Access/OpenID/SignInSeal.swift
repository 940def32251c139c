package import ApusConfiguration
import Base
package import Cryptography
package import Statistics

/// Encrypts what browsers keep of a sign-in, so that every node with the cluster's key can read it, for one host and one client alone.
package struct SignInSeal: Sendable {
    /// Random bytes before each text, from which its key is made: no key is used twice.
    private static let saltSize = 16

    /// Tells the sessions of one client from those of others; the same on all nodes.
    package let mark: String
    /// The first one seals.
    private let codes: [HMACSHA256]

    package init(secrets: [SymmetricKey], client: Route.OpenID.Client) {
        // A route with short sessions must not take the cookies of one with long sessions.
        let parts = [client.issuer, client.id, "\(client.lifetime.components.seconds)"] + client.scopes.sorted()
        let purpose = Array(parts.joined(separator: "\n").utf8)
        mark = Base64.text(of: Array(SHA256.hash(purpose).prefix(6)), as: .url)
        codes = secrets.map {
            HMACSHA256(key: HKDFSHA256.key(from: $0, salt: Array("apus openid 1".utf8), info: purpose, count: 32))
        }
    }

    /// A text for cookies and URLs; `context`: What has to be the same when it is opened.
    package func seal(_ value: some Packable, context: String, using random: inout some RandomNumberGenerator)
        -> [UInt8]
    {
        let salt = random.bytes(Self.saltSize)
        let sealed = codes.first.flatMap { code in
            AES256GCM.seal(
                Packer.bytes(value),
                key: SymmetricKey(data: code.code(of: salt)),
                nonce: Self.nonce,
                authenticating: Array(context.utf8)
            )
        }
        return Base64.encode(salt + (sealed ?? []), as: .url)
    }

    /// Nil for a text that was changed, or sealed with another key or context.
    package func open<Value: Packable>(_ type: Value.Type, _ text: [UInt8], context: String) -> Value? {
        guard let bytes = Base64.decode(text, as: .url) else { return nil }
        for code in codes {
            let key = SymmetricKey(data: code.code(of: Array(bytes.prefix(Self.saltSize))))
            let plain = AES256GCM.open(
                bytes.dropFirst(Self.saltSize),
                key: key,
                nonce: Self.nonce,
                authenticating: Array(context.utf8)
            )
            if let plain { return Packer.value(type, in: plain) }
        }
        return nil
    }

    private static let nonce = [UInt8](repeating: 0, count: AES256GCM.nonceSize)
}

extension RandomNumberGenerator {
    package mutating func bytes(_ count: Int) -> [UInt8] {
        Array(
            stride(from: 0, to: count, by: 8).flatMap { _ in withUnsafeBytes(of: next() as UInt64) { Array($0) } }
                .prefix(count)
        )
    }
}

/// A sign-in that has begun; sealed, it is the parameter `state`, so that any node can go on with it.
package struct SignInAttempt: Packable, Sendable, Equatable {
    /// Milliseconds that a person has to sign in.
    package static let lifetime: UInt64 = 1_800_000

    private var secret: [UInt8] = []
    /// Milliseconds since 1970.
    package private(set) var began: UInt64 = 0
    /// Path and query of the page that was wanted.
    package var target = ""

    package init() {}

    package init(target: String, now: UInt64, using random: inout some RandomNumberGenerator) {
        (secret, began, self.target) = (random.bytes(32), now, target)
    }

    private func derived(_ purpose: String) -> [UInt8] {
        HMACSHA256(key: SymmetricKey(data: secret)).code(of: Array(purpose.utf8))
    }

    /// The secret of PKCE (RFC 7636).
    package var verifier: String { Base64.text(of: derived("verifier"), as: .url) }
    package var nonce: String { SignInSession(self, end: 0).nonce }

    /// That of the session that it leads to.
    package var id: (high: UInt64, low: UInt64) {
        let bytes = derived("session")
        return (bytes[..<8].reduce(0) { $0 << 8 | UInt64($1) }, bytes[8..<16].reduce(0) { $0 << 8 | UInt64($1) })
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.data(&secret)
        packer.number(&began)
        packer.text(&target)
    }
}
