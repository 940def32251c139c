import HTTPWire
import Routing

/// Enforces the entries of `trusted_headers` that the parser does not know by name, such as `X-Forwarded-User`.
///
/// Only a trusted proxy may send them, and only in the listed spelling: it passes other spellings on from the client.
final class TrustedHeaderFilter: HTTPFilter {
    private let names: [[UInt8]]
    private let spellings: HeaderNameSet

    /// Creates a filter for lowercase header names, or returns nil if there are none.
    init?(names: [String]) {
        guard !names.isEmpty else { return nil }
        (self.names, self.spellings) = (names.map { Array($0.utf8) }, HeaderNameSet(names))
    }

    var phases: FilterPhases { .extractCredentials }

    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit? {
        let isTrusted: Bool = request.client.trustedHeaders.contains(.others)
        return RequestHeadEdit(removingHeadersFrom: request) { name, knownHeader in
            // An untrusted peer's `X-Forwarded-*` headers are already ignored.
            if knownHeader == .xForwardedOther { return isTrusted && !self.isListed(name) }
            return self.spellings.contains(name) && !(isTrusted && self.isListed(name))
        }
    }

    private func isListed(_ name: UnsafeRawBufferPointer) -> Bool {
        self.names.contains { $0.withUnsafeBytes { ASCII.equals(name, lowercase: $0) } }
    }
}
