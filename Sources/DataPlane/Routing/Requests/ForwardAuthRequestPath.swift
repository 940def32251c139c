package import ApusConfiguration
import HTTPWire

/// A request path to send to the forward auth service for authorization.
package struct ForwardAuthRequestPath: Equatable {
    package var bytes: [UInt8]
    /// The value of `X-Forwarded-Prefix`; empty for none.
    package var strippedPrefix = ""

    private static let slash = UInt8(ascii: "/")

    /// Returns the paths that the forward auth service must authorize on a route that emulates Traefik middlewares.
    ///
    /// The first is the path as Traefik would rewrite it. The path as Apus rewrites it follows if it differs, so that
    /// no backend receives an unauthorized path. They can differ because Apus strips at most one prefix, of whole
    /// segments, and does not normalize the rest.
    package static func pathsToAuthorize(
        for path: UnsafeRawBufferPointer,
        after changes: RequestChangesBeforeForwardAuth?
    ) -> [Self] {
        guard let changes, path.first == Self.slash else { return [Self(bytes: Array(path))] }
        var traefik = Self(bytes: Self.sanitized(path))
        var own = Self(bytes: Array(path), strippedPrefix: changes.strippedPrefix)
        if !changes.strippedPrefix.isEmpty {
            own.bytes = []
            PathRewrite(replacementPrefix: "/", replacing: changes.strippedPrefix).forEachRewrittenSlice(of: path) {
                own.bytes += $0
            }
        }
        for step in changes.pathSteps {
            switch step {
            case .strip(let prefixes): traefik.stripFirstMatchingPrefix(in: prefixes)
            case .add(let prefix):
                traefik.bytes.insert(contentsOf: prefix.utf8, at: 0)
                own.bytes.insert(contentsOf: prefix.utf8, at: 0)
            }
        }
        return traefik.bytes == own.bytes ? [traefik] : [traefik, own]
    }

    private mutating func stripFirstMatchingPrefix(in prefixes: [String]) {
        guard let prefix = prefixes.first(where: { self.bytes.starts(with: $0.utf8) }) else { return }
        self.bytes.removeFirst(prefix.utf8.count)
        if self.bytes.first != Self.slash { self.bytes.insert(Self.slash, at: 0) }
        if self.strippedPrefix.isEmpty { self.strippedPrefix = prefix }
    }

    /// Merges slashes and decodes unreserved characters (RFC 3986 section 2.3), as Traefik does before routing.
    private static func sanitized(_ path: UnsafeRawBufferPointer) -> [UInt8] {
        var (result, rest) = ([UInt8](), path[...])
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"),
                let decoded = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16),
                Self.isUnreserved(Character(UnicodeScalar(decoded)))
            {
                result.append(decoded)
                rest = rest.dropFirst(2)
            } else if byte != Self.slash || result.last != Self.slash {
                result.append(byte)
            }
        }
        return result
    }

    private static func isUnreserved(_ character: Character) -> Bool {
        character.isASCII && (character.isLetter || character.isNumber || "-._~".contains(character))
    }
}
