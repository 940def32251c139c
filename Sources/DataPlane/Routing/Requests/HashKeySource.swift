package import ApusConfiguration
import Balancing
package import Base
import HTTPWire

/// The request attribute from which a hash key is computed; ``none`` if no hash is needed.
package enum HashKeySource: Sendable {
    case none
    case clientAddress
    case header(RequestHeaderLookup)
    case cookie([UInt8])
    case path
    case template(CompiledTemplate)
    case list(HashKeyFallbackChain)

    package init(_ key: Pool.HashKey) {
        self =
            switch key {
            case .clientIP: .clientAddress
            case .header(let name): .header(RequestHeaderLookup(name))
            case .cookie(let name): .cookie(Array(name.utf8))
            case .path: .path
            // The fallback is unreachable: configuration validation rejects a template without variables.
            case .template(let text): CompiledTemplate(text, for: .text).map(Self.template) ?? .clientAddress
            }
    }
}

extension HashKeySource {
    /// The request's hash key.
    ///
    /// Falls back to the client address if the header or cookie is missing or the template is empty.
    package func hashKey(for request: RequestView) -> UInt64 {
        self.hashKeyIfPresent(request) ?? Self.clientAddressHashKey(request.client.address)
    }

    /// The request's hash key, or nil if the attribute is missing.
    package func hashKeyIfPresent(_ request: RequestView) -> UInt64? {
        switch self {
        case .none:
            return 0
        case .clientAddress:
            return Self.clientAddressHashKey(request.client.address)
        case .header(let header):
            return header.withFirstValue(in: request) { $0.map { XXH64.hash($0) } }
        case .cookie(let name):
            let value = name.withUnsafeBytes {
                RequestValueLookup.cookie($0, parser: request.parser, bytes: request.headBytes)
            }
            return value.map { XXH64.hash($0) }
        case .path:
            return XXH64.hash(request.parser.request.path.slice(of: request.headBytes))
        case .template(let template):
            return template.hashKey(request)
        case .list(let sources):
            return sources.firstAvailableHashKey(in: request).key
        }
    }

    /// The hash key of a client's address; 0 for a client without one.
    package static func clientAddressHashKey(_ address: IPAddress?) -> UInt64 {
        guard let address else { return 0 }
        if address.isIPv4 {
            return withUnsafeBytes(of: address.v4.bigEndian) { ClientAddressHash.hashKey(address: $0) }
        }
        return withUnsafeBytes(of: (address.high.bigEndian, address.low.bigEndian)) {
            ClientAddressHash.hashKey(address: $0)
        }
    }
}
