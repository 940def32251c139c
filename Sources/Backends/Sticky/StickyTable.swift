import ApusConfiguration
import Balancing
import Base
import Gossip
package import HTTPWire
package import Routing

/// Maps a pool's sticky cookies to backends, identically on all nodes with the same keys and backends.
package final class StickyTable: Sendable {
    /// The maximum number of same-named cookies examined.
    ///
    /// Other hosts of the domain may have set some too.
    private static let maxCookiesExamined = 4
    /// The maximum number of removed backends' tags that are remembered.
    private static let maxRemovedTags = 1_024
    /// The time within which all nodes of a cluster learn of a new backend.
    private static let backendPropagationSeconds: UInt32 = 60

    let kind: StickySettings.Kind
    package let cookieName: [UInt8]
    /// Hashes of the backend names, used to choose a fallback backend.
    package let backendNameHashes: [UInt64]
    private let signingKeys: [StickyKey]
    /// For each cookie signing key, a map from a backend's cookie tag to its index.
    private let backendIndexByTag: [[StickyKey.Tag: Int]]
    /// For each cookie signing key, a map from a configured backend's cookie tag to the indices of the backends it
    /// expands to.
    private let entryBackendsByTag: [[StickyKey.Tag: [Int]]]
    /// For each backend, its cookie tag under each signing key.
    private let tags: [[StickyKey.Tag]]
    /// Each backend's cookie tags, by backend name.
    private let tagsByName: [String: [StickyKey.Tag]]
    /// The tags of removed backends.
    private let removedTags: Set<StickyKey.Tag>
    private let keyRing: KeyRing
    /// Whether other nodes have the pool too, and may know of backends sooner.
    private let isClustered: Bool
    /// The cookie's lifetime in seconds, or nil for a session cookie.
    private let cookieLifetime: UInt32?
    private let attributes: Attributes
    /// The cookie's domain, where it depends on the request; nil otherwise.
    private let domain: CompiledTemplate?

    /// The Set-Cookie attributes, with and without `Secure`.
    private struct Attributes: Sendable {
        var secure: [UInt8]
        var plain: [UInt8]
    }

    /// Builds the table for a backend list.
    ///
    /// Tags are reused from `previous`, so only those of new backends are computed.
    init(
        _ sticky: StickySettings,
        pool: String,
        backendIndexByTag: [Pool.Backend],
        keyRing: KeyRing,
        isClustered: Bool = false,
        previous: StickyTable? = nil
    ) {
        self.kind = sticky.kind
        let name: String
        switch sticky.kind {
        case .cookie(let cookie):
            name = cookie.name
            self.cookieLifetime = cookie.ttl.map { UInt32(clamping: $0.nanoseconds / 1_000_000_000) }
            self.domain = cookie.domain.flatMap { CompiledTemplate($0, for: .text) }
            self.attributes = Self.attributes(cookie)
        case .appCookie(let application):
            name = application
            self.cookieLifetime = nil
            self.attributes = Attributes(secure: [], plain: [])
            self.domain = nil
        }
        self.cookieName = Array(name.utf8)
        let keys = keyRing.keys.map { StickyKey(secret: $0.secret, pool: pool, cookie: name) }
        self.signingKeys = keys
        self.keyRing = keyRing
        self.isClustered = isClustered
        let before = previous?.keyRing == keyRing && previous?.cookieName == self.cookieName ? previous : nil
        let tags = backendIndexByTag.map { backend in
            before?.tagsByName[backend.name] ?? keys.map { $0.tag(of: backend.name) }
        }
        self.tags = tags
        let tagsByName = Dictionary(zip(backendIndexByTag.map(\.name), tags), uniquingKeysWith: { first, _ in first })
        self.tagsByName = tagsByName
        self.backendIndexByTag = keys.indices.map { key in
            Dictionary(tags.enumerated().map { ($1[key], $0) }, uniquingKeysWith: { first, _ in first })
        }
        let entries = Dictionary(grouping: backendIndexByTag.indices.filter { backendIndexByTag[$0].entry != nil }) {
            index in
            backendIndexByTag[index].entry ?? ""
        }
        self.entryBackendsByTag = keys.map { key in
            Dictionary(entries.map { (key.tag(of: $0), $1) }, uniquingKeysWith: { first, _ in first })
        }
        let left = before?.tagsByName.filter { tagsByName[$0.key] == nil }.flatMap(\.value) ?? []
        let removedTags = (before?.removedTags ?? []).union(left).subtracting(tags.joined())
        self.removedTags =
            removedTags.count <= Self.maxRemovedTags ? removedTags : Set(left.prefix(Self.maxRemovedTags))
        self.backendNameHashes = backendIndexByTag.map { backend in
            Array(backend.name.utf8).withUnsafeBytes { XXH64.hash($0) }
        }
    }

    private static func attributes(_ cookie: StickySettings.Cookie) -> Attributes {
        var text = "; Path=\(cookie.path)"
        if let ttl = cookie.ttl { text += "; Max-Age=\(ttl.components.seconds)" }
        if let domain = cookie.domain, !domain.contains("${") { text += "; Domain=\(domain)" }
        let sameSite = cookie.sameSite.rawValue
        text += "; HttpOnly; SameSite=\(sameSite.prefix(1).uppercased())\(sameSite.dropFirst())"
        let secure = Array("\(text); Secure\r\n".utf8)
        let mustBeSecure = cookie.secure == .always || cookie.sameSite == .none
        let plain = mustBeSecure ? secure : Array("\(text)\r\n".utf8)
        return Attributes(secure: cookie.secure == .never ? plain : secure, plain: plain)
    }

    /// Whether Apus issues the cookie rather than the application.
    package var isProxyCookie: Bool { if case .cookie = self.kind { true } else { false } }

    // MARK: Requests

    /// Reads the session from a request's cookies.
    ///
    /// `now` is in Unix seconds.
    package func readSession(_ parser: HeadParser, _ bytes: UnsafeRawBufferPointer, now: UInt32) -> StickySession {
        var session = StickySession()
        var candidates = 0
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            var pairs = CookiePairs(parser.header(index).value.slice(of: bytes))
            while let pair = pairs.next() {
                guard self.cookieName.withUnsafeBytes({ pair.hasName($0) }) else { continue }
                session.hasCookie = true
                candidates += 1
                guard candidates <= Self.maxCookiesExamined, session.backendIndex == nil else { continue }
                self.readCookie(at: pair.value, now: now, &session)
            }
        }
        return session
    }

    /// Reads one cookie into the session, unless an earlier one had a better result.
    private func readCookie(at value: UnsafeRawBufferPointer, now: UInt32, _ session: inout StickySession) {
        if self.isProxyCookie {
            self.readProxyCookie(value, now: now, &session)
        } else {
            if session.result == .new, !value.isEmpty {
                session.fallbackHashKey = StickyCookieTag.withoutTag(value) { XXH64.hash($0) }
            }
            guard let token = StickyCookieTag.token(of: value), let bytes = Base64.decode(token, as: .url) else {
                return
            }
            self.resolve(StickyKey.Tag(bytes: bytes), &session)
        }
    }

    private func readProxyCookie(_ value: UnsafeRawBufferPointer, now: UInt32, _ session: inout StickySession) {
        if session.result == .new { session.result = .invalid }
        guard value.count == StickyKey.encodedLength, let sealed = Base64.decode(value, as: .url) else { return }
        for (index, key) in self.signingKeys.enumerated() {
            guard let content = key.open(sealed) else { continue }
            // Another node's clock may be ahead.
            let age = now > content.issuedAt ? now - content.issuedAt : 0
            session.issuedAt = content.issuedAt
            if let lifetime = self.cookieLifetime {
                guard age <= lifetime else { return }
                session.needsRenewal = age >= lifetime / 2
            }
            if index > 0 { session.needsRenewal = true }
            self.resolve(content.tag, &session, signingKeys: index...index)
            let mayBeNewBackend =
                self.isClustered && age < Self.backendPropagationSeconds && !self.removedTags.contains(content.tag)
            if session.result == .removed, mayBeNewBackend {
                session.isBackendKnownToOtherNodes = true
                // Hash the cookie's tag, so that all nodes that do not know its backend pick the same fallback backend.
                session.fallbackHashKey = content.tag.bytes.withUnsafeBytes { XXH64.hash($0) }
            }
            return
        }
    }

    /// Looks up the backend for a tag and records the result in `session`.
    private func resolve(_ tag: StickyKey.Tag, _ session: inout StickySession, signingKeys: ClosedRange<Int>? = nil) {
        for index in signingKeys ?? 0...(self.signingKeys.count - 1) {
            guard let backend = self.backendIndexByTag[index][tag] else { continue }
            session.backendIndex = backend
            session.result = .kept
            return
        }
        for index in signingKeys ?? 0...(self.signingKeys.count - 1) {
            guard let entry = self.entryBackendsByTag[index][tag] else { continue }
            session.expandedBackendIndices = entry
            session.result = .kept
            return
        }
        // A backend tag in an application's cookie is unsigned, so an unknown one counts as invalid rather than
        // removed.
        session.result = self.isProxyCookie ? .removed : .invalid
    }

    /// Chooses among the backends that one configured backend expands to.
    ///
    /// Rendezvous hashing keeps a session on the same backend for as long as that backend exists.
    package func chooseBackend(of entry: [Int], key: UInt64) -> Int? {
        entry.max { one, other in
            (key ^ self.backendNameHashes[one]) &* Self.hashMultiplier < (key ^ self.backendNameHashes[other])
                &* Self.hashMultiplier
        }
    }

    /// 2^64 divided by the golden ratio, for Fibonacci hashing.
    private static let hashMultiplier: UInt64 = 0x9E37_79B9_7F4A_7C15

    // MARK: Responses

    /// Whether the cookie's domain depends on the request.
    package var hasDynamicDomain: Bool { self.domain != nil }

    /// Returns the request-dependent `Domain` attribute.
    ///
    /// Empty if the domain is static or the template yields an invalid one.
    package func domain(for request: RequestView) -> [UInt8] {
        guard let domain = self.domain?.render(TemplateValues(request: request)), NameSyntax.isDomain(domain) else {
            return []
        }
        return Array("; Domain=\(domain)".utf8)
    }

    /// Returns the `Set-Cookie` header that binds a client to a backend, and `Cache-Control: private`.
    ///
    /// `domain` comes from ``domain(for:)``.
    package func responseHeaders(backend: Int, now: UInt32, isSecure: Bool, domain: [UInt8] = []) -> [UInt8] {
        let sealed = self.signingKeys[0].seal(StickyKey.Content(tag: self.tags[backend][0], issuedAt: now))
        let attributes = isSecure ? self.attributes.secure : self.attributes.plain
        return Array("Set-Cookie: ".utf8) + self.cookieName + [UInt8(ascii: "=")] + Base64.encode(sealed, as: .url)
            + domain
            + attributes + Array("Cache-Control: private\r\n".utf8)
    }

    /// Returns the prefix added to the application's cookie value when this backend sets it.
    package func sessionTag(backend: Int) -> [UInt8] {
        StickyCookieTag.bytes(token: Base64.encode(self.tags[backend][0].bytes, as: .url))
    }
}
