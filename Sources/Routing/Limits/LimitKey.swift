package import ApusConfiguration
import Balancing
package import Base
import HTTPWire

/// The request attribute by which a limit groups requests, such as the client address.
package struct LimitKey: Sendable {
    private let source: HashKeySource

    /// Compiles the `key` setting of a limit.
    ///
    /// With nil, all requests share one counter.
    package init(_ key: Pool.HashKey?) {
        self.source = key.map { HashKeySource($0) } ?? .none
    }

    /// The hash under which the limit counts a request; nil if the key template expands to an empty string, which
    /// exempts the request.
    package func value(of request: RequestView) -> UInt64? {
        if case .path = self.source { return RequestPath.withNormalized(request.path) { XXH64.hash($0) } }
        var request = request
        request.client.address = request.client.address?.clientNetwork
        if case .template(let template) = self.source {
            if let key = template.hashKey(request, normalizesPath: true) { return key }
            // A request must not escape the limit by making the map lookup too expensive.
            guard request.maps?.budget.isHeadMatchAborted == true else { return nil }
            return HashKeySource.clientKey(request.client.address)
        }
        return self.source.key(request)
    }

    /// The hash under which the limit counts a TCP connection or UDP session, derived from its client address.
    func value(of address: IPAddress?) -> UInt64 {
        if case .none = self.source { return 0 }
        return HashKeySource.clientKey(address?.clientNetwork)
    }
}

extension IPAddress {
    /// The address or network that counts as one client: IPv6 providers give each customer 2^64 addresses or more.
    package var clientNetwork: IPAddress { self.isIPv4 ? self : IPAddress(high: self.high, low: 0) }
}

extension RequestPath {
    /// Calls `body` with the normalized path, so that all spellings of a path are equal.
    static func withNormalized<Result>(
        _ path: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        guard !self.isNormalized(path) else { return body(path) }
        return withUnsafeTemporaryAllocation(byteCount: 2 * path.count, alignment: 1) { memory in
            var path = path
            if DotSegments.arePresent(in: path), let length = DotSegments.resolve(path, into: memory) {
                path = UnsafeRawBufferPointer(rebasing: memory[..<length])
            }
            let compared = UnsafeMutableRawBufferPointer(rebasing: memory[path.count...])
            let length = self.writeNormalized(path, into: compared)
            return body(length.map { UnsafeRawBufferPointer(rebasing: compared[..<$0]) } ?? path)
        }
    }
}
