import ApusConfiguration
import Balancing
import Base
import Gossip
package import HTTPWire
package import Routing

/// Finds backends by a pool's sticky cookies, the same on every node that has the same keys and backends.
package final class StickyTable: Sendable {
    /// The most cookies of the right name that are read: a client may send several, as other hosts of a domain may have set some.
    private static let candidatesMax = 4
    /// Backends that have left the pool and are remembered, at most.
    private static let formerMax = 1_024
    /// Seconds within which all nodes of a cluster learn of a new backend that one of them knows.
    private static let newsTime: UInt32 = 60

    let kind: Sticky.Kind
    package let name: [UInt8]
    /// Hashes of the backends' names, for the choice of a substitute.
    package let nameHashes: [UInt64]
    private let keys: [StickyKey]
    /// By key: the backends that tags stand for.
    private let backends: [[StickyKey.Tag: Int]]
    /// By key: the indices of the backends of entries that tags stand for.
    private let entries: [[StickyKey.Tag: [Int]]]
    /// By backend: its tags, by key.
    private let tags: [[StickyKey.Tag]]
    /// By name of a backend: the same tags.
    private let known: [String: [StickyKey.Tag]]
    /// Tags of backends that have left the pool.
    private let former: Set<StickyKey.Tag>
    private let ring: KeyRing
    /// Whether other nodes have the pool too, and may know of backends sooner.
    private let isShared: Bool
    /// Seconds that a cookie lives; nil until the browser ends.
    private let lifetime: UInt32?
    private let attributes: Attributes
    /// The cookie's domain, where it depends on the request; nil otherwise.
    private let domain: CompiledTemplate?

    /// The end of a Set-Cookie line, with `Secure` and without.
    private struct Attributes: Sendable {
        var secure: [UInt8]
        var plain: [UInt8]
    }

    /// A table for a list of a pool's backends.
    ///
    /// `previous`: The table of the list before, so that tags have to be computed for new backends only.
    init(
        _ sticky: Sticky,
        pool: String,
        backends: [Pool.Backend],
        ring: KeyRing,
        isShared: Bool = false,
        previous: StickyTable? = nil
    ) {
        self.kind = sticky.kind
        let name: String
        switch sticky.kind {
        case .cookie(let cookie):
            name = cookie.name
            self.lifetime = cookie.ttl.map { UInt32(clamping: $0.nanoseconds / 1_000_000_000) }
            self.domain = cookie.domain.flatMap { CompiledTemplate($0, for: .text) }
            self.attributes = Self.attributes(cookie)
        case .appCookie(let application):
            name = application
            self.lifetime = nil
            self.attributes = Attributes(secure: [], plain: [])
            self.domain = nil
        }
        self.name = Array(name.utf8)
        let keys = ring.keys.map { StickyKey(secret: $0.secret, pool: pool, cookie: name) }
        self.keys = keys
        self.ring = ring
        self.isShared = isShared
        let before = previous?.ring == ring && previous?.name == self.name ? previous : nil
        let tags = backends.map { backend in
            before?.known[backend.name] ?? keys.map { $0.tag(of: backend.name) }
        }
        self.tags = tags
        let known = Dictionary(zip(backends.map(\.name), tags), uniquingKeysWith: { first, _ in first })
        self.known = known
        self.backends = keys.indices.map { key in
            Dictionary(tags.enumerated().map { ($1[key], $0) }, uniquingKeysWith: { first, _ in first })
        }
        let entries = Dictionary(grouping: backends.indices.filter { backends[$0].entry != nil }) { place in
            backends[place].entry ?? ""
        }
        self.entries = keys.map { key in
            Dictionary(entries.map { (key.tag(of: $0), $1) }, uniquingKeysWith: { first, _ in first })
        }
        let left = before?.known.filter { known[$0.key] == nil }.flatMap(\.value) ?? []
        let former = (before?.former ?? []).union(left).subtracting(tags.joined())
        self.former = former.count <= Self.formerMax ? former : Set(left.prefix(Self.formerMax))
        self.nameHashes = backends.map { backend in
            Array(backend.name.utf8).withUnsafeBytes { XXH64.hash($0) }
        }
    }

    private static func attributes(_ cookie: Sticky.Cookie) -> Attributes {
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

    /// Whether the cookie is the node's own, and not the application's.
    package var isOwn: Bool { if case .cookie = self.kind { true } else { false } }

    // MARK: Requests

    /// Reads the session from a request's cookies.
    ///
    /// `now`: Seconds since 1970.
    package func read(_ parser: HeadParser, _ bytes: UnsafeRawBufferPointer, now: UInt32) -> StickySession {
        var session = StickySession()
        var candidates = 0
        for index in 0..<parser.fieldCount where parser.field(index).known == .cookie {
            var pairs = CookiePairs(parser.field(index).value.slice(of: bytes))
            while let pair = pairs.next() {
                guard self.name.withUnsafeBytes({ pair.hasName($0) }) else { continue }
                session.hasCookie = true
                candidates += 1
                guard candidates <= Self.candidatesMax, session.backend == nil else { continue }
                self.look(at: pair.value, now: now, &session)
            }
        }
        return session
    }

    /// Reads one cookie into the session, unless an earlier one had a better result.
    private func look(at value: UnsafeRawBufferPointer, now: UInt32, _ session: inout StickySession) {
        if self.isOwn {
            self.lookAtOwn(value, now: now, &session)
        } else {
            if session.result == .new, !value.isEmpty {
                session.substituteKey = SessionTag.withoutTag(value) { XXH64.hash($0) }
            }
            guard let token = SessionTag.token(of: value), let bytes = Base64.decode(token, as: .url) else { return }
            self.settle(StickyKey.Tag(bytes: bytes), &session)
        }
    }

    private func lookAtOwn(_ value: UnsafeRawBufferPointer, now: UInt32, _ session: inout StickySession) {
        if session.result == .new { session.result = .invalid }
        guard value.count == StickyKey.textLength, let sealed = Base64.decode(value, as: .url) else { return }
        for (place, key) in self.keys.enumerated() {
            guard let content = key.open(sealed) else { continue }
            // Another node's clock may be ahead.
            let age = now > content.issued ? now - content.issued : 0
            session.issued = content.issued
            if let lifetime = self.lifetime {
                guard age <= lifetime else { return }
                session.isOld = age >= lifetime / 2
            }
            if place > 0 { session.isOld = true }
            self.settle(content.tag, &session, keys: place...place)
            let isNews = self.isShared && age < Self.newsTime && !self.former.contains(content.tag)
            if session.result == .removed, isNews {
                session.isKnownElsewhere = true
                // The same key on all nodes that do not know the backend.
                session.substituteKey = content.tag.bytes.withUnsafeBytes { XXH64.hash($0) }
            }
            return
        }
    }

    /// Finds the backend that a tag stands for, if that is still there.
    private func settle(_ tag: StickyKey.Tag, _ session: inout StickySession, keys: ClosedRange<Int>? = nil) {
        for place in keys ?? 0...(self.keys.count - 1) {
            guard let backend = self.backends[place][tag] else { continue }
            session.backend = backend
            session.result = .kept
            return
        }
        for place in keys ?? 0...(self.keys.count - 1) {
            guard let entry = self.entries[place][tag] else { continue }
            session.entry = entry
            session.result = .kept
            return
        }
        // A tag in an application's cookie has no signature, so an unknown one may be anything.
        session.result = self.isOwn ? .removed : .invalid
    }

    /// Chooses one of an entry's backends for a session: always the same one for a key, as long as the backend is there.
    package func choice(of entry: [Int], key: UInt64) -> Int? {
        entry.max { one, other in
            (key ^ self.nameHashes[one]) &* Self.spread < (key ^ self.nameHashes[other]) &* Self.spread
        }
    }

    /// 2^64 over the golden ratio: multiples of it lie far apart.
    private static let spread: UInt64 = 0x9E37_79B9_7F4A_7C15

    // MARK: Responses

    /// Whether the cookie's domain depends on the request.
    package var hasDomain: Bool { self.domain != nil }

    /// The attribute Domain, where it depends on the request; empty otherwise, and where the request's values make no domain.
    package func domain(for request: RequestView) -> [UInt8] {
        guard let domain = self.domain?.text(TemplateValues(request: request)), Names.isDomain(domain) else {
            return []
        }
        return Array("; Domain=\(domain)".utf8)
    }

    /// The lines of a response that send the client to a backend from now on: the cookie, and that no cache may give it to
    /// another client.
    ///
    /// `domain`: See ``domain(for:)``.
    package func lines(backend: Int, now: UInt32, isSecure: Bool, domain: [UInt8] = []) -> [UInt8] {
        let sealed = self.keys[0].seal(StickyKey.Content(tag: self.tags[backend][0], issued: now))
        let attributes = isSecure ? self.attributes.secure : self.attributes.plain
        return Array("Set-Cookie: ".utf8) + self.name + [UInt8(ascii: "=")] + Base64.encode(sealed, as: .url) + domain
            + attributes + Array("Cache-Control: private\r\n".utf8)
    }

    /// What is put before the value of the application's cookie when a backend sets it.
    package func sessionTag(backend: Int) -> [UInt8] {
        SessionTag.bytes(token: Base64.encode(self.tags[backend][0].bytes, as: .url))
    }
}
