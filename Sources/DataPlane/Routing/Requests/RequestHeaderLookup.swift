import ApusConfiguration
import HTTPWire

/// Reads a configured request header as the backend will see it.
///
/// For an untrusted client, `X-Forwarded-For` and similar headers have the values that the proxy generates. Identity
/// headers have the values set by authentication.
@usableFromInline
package struct RequestHeaderLookup: Sendable {
    /// The lowercase header name.
    private let name: [UInt8]
    private let knownHeader: KnownHeader
    private let certificateVariable: ClientCertificateVariable?

    package init(_ name: String) {
        self.name = Array(name.lowercased().utf8)
        self.certificateVariable = ClientCertificateVariable(rawValue: name.lowercased())
        self.knownHeader = self.name.withUnsafeBytes { KnownHeader($0) }
    }

    /// Calls `body` with the header's first value, or with nil if it is absent.
    @inlinable
    package func withFirstValue<Result>(in request: RequestView, _ body: (UnsafeRawBufferPointer?) -> Result) -> Result
    {
        var result: Result?
        _ = self.hasValue(in: request) { value in
            result = body(value)
            return true
        }
        return result ?? body(nil)
    }

    /// Whether any value of the header satisfies `predicate`.
    @usableFromInline
    package func hasValue(in request: RequestView, where predicate: (UnsafeRawBufferPointer) -> Bool) -> Bool {
        if let certificateVariable = self.certificateVariable {
            guard var value = request.certificateIdentity?.certificateVariables[certificateVariable] else {
                return false
            }
            return value.withUTF8 { predicate(UnsafeRawBufferPointer($0)) }
        }
        if let identityHeaders = request.identityHeaders,
            let isFound = self.name.withUnsafeBytes({ identityHeaders.hasValue(forHeader: $0, where: predicate) })
        {
            return isFound
        }
        if request.client.trusts(self.knownHeader) {
            var isPresent = false
            let (parser, bytes) = (request.parser, request.headBytes)
            var next = self.name.withUnsafeBytes { parser.firstHeaderIndex(named: $0, in: bytes) }
            while let index = next {
                if predicate(parser.header(index).value.slice(of: bytes)) { return true }
                isPresent = true
                next = self.name.withUnsafeBytes { parser.firstHeaderIndex(named: $0, in: bytes, from: index + 1) }
            }
            if isPresent { return false }
        }
        guard var generated = self.proxyGeneratedValue(for: request) else { return false }
        return generated.withUTF8 { predicate(UnsafeRawBufferPointer($0)) }
    }

    /// The value that the proxy generates for this header, if any.
    private func proxyGeneratedValue(for request: RequestView) -> String? {
        switch self.knownHeader {
        case .xForwardedFor, .xRealIP: return request.client.addressString
        case .xForwardedProto: return "\(request.client.scheme)"
        case .xForwardedHost:
            let host = request.requestedHost
            return host.isEmpty ? nil : String(decoding: host, as: UTF8.self)
        case .xForwardedPort: return request.requestedPort
        case .xForwardedClientCert:
            guard let certificate = request.certificateIdentity?.certificate, !certificate.isEmpty else { return nil }
            return String(decoding: certificate, as: UTF8.self)
        default: return nil
        }
    }
}
