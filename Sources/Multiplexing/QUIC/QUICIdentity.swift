import CQUIC

/// A certificate with its chain and its key, as the TLS library of QUIC takes it.
package final class QUICIdentity {
    let handle: OpaquePointer

    /// Reads certificates and a key in DER; nil when they cannot be used.
    package init?(chain: [[UInt8]], key: [UInt8]) {
        let made = chain.flatMap(\.self).withUnsafeBytes { all in
            var rest = all[...]
            let parts = chain.map { certificate in
                defer { rest = rest.dropFirst(certificate.count) }
                return quic_bytes(UnsafeRawBufferPointer(rebasing: rest.prefix(certificate.count)))
            }
            return key.withUnsafeBytes { quic_identity_make(parts, UInt(parts.count), quic_bytes($0)) }
        }
        guard let made else { return nil }
        self.handle = made
    }

    deinit { quic_identity_free(self.handle) }
}
