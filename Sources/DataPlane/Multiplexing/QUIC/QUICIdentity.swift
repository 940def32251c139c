import CQUIC

/// A certificate chain and private key for QUIC's TLS library.
package final class QUICIdentity {
    let handle: OpaquePointer

    /// Loads DER certificates and a DER key; nil if they are invalid.
    package init?(chain: [[UInt8]], key: [UInt8]) {
        let newHandle = chain.flatMap(\.self).withUnsafeBytes { all in
            var rest = all[...]
            let parts = chain.map { certificate in
                defer { rest = rest.dropFirst(certificate.count) }
                return quic_bytes(UnsafeRawBufferPointer(rebasing: rest.prefix(certificate.count)))
            }
            return key.withUnsafeBytes { quic_identity_make(parts, UInt(parts.count), quic_bytes($0)) }
        }
        guard let newHandle else { return nil }
        self.handle = newHandle
    }

    deinit { quic_identity_free(self.handle) }
}
