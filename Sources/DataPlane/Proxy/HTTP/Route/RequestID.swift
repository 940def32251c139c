import HTTPWire
import Routing

/// The ID that identifies a request in logs, in error pages and to backends.
enum RequestID {
    private static let requestIDHeader = RequestHeaderLookup("x-request-id")

    /// Returns the `X-Request-ID` sent by a trusted proxy, or else a random ID.
    static func make(for request: RequestView) -> String {
        if !request.client.trustedHeaders.isEmpty {
            let forwarded = self.requestIDHeader.withFirstValue(in: request) { value in
                value.map { String(decoding: $0, as: UTF8.self) }
            }
            if let forwarded, !forwarded.isEmpty { return forwarded }
        }
        var random = SystemRandomNumberGenerator()
        return [random.next(), random.next()].map { (half: UInt64) in
            let digits = String(half, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }
}
