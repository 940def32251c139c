import CGnuTLS

/// A subject alternative name.
package enum X509SubjectAltName: Sendable, Equatable {
    /// A DNS name, exactly as it appears in the certificate.
    case host(String)
    /// The 4 or 16 bytes of an IP address.
    case address([UInt8])

    /// The GnuTLS name type.
    var gnuTLSNameType: gnutls_x509_subject_alt_name_t {
        switch self {
        case .host: GNUTLS_SAN_DNSNAME
        case .address: GNUTLS_SAN_IPADDRESS
        }
    }

    /// The name as encoded in a certificate.
    var bytes: [UInt8] {
        switch self {
        case .host(let name): Array(name.utf8)
        case .address(let bytes): bytes
        }
    }
}

extension X509SubjectAltName: ExpressibleByStringLiteral {
    package init(stringLiteral name: String) { self = .host(name) }
}
