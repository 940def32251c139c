import Base
import Cryptography

extension X509SubjectAltName {
    /// Parses a host name or IP address from the configuration.
    init(text: String) {
        self = IPAddress(text).map { .address($0.bytes()) } ?? .host(text)
    }

    /// The name in lower case, or the address as text.
    var text: String {
        switch self {
        case .host(let name): name.lowercased()
        case .address(let bytes): ScopedIPAddress(bytes: bytes)?.text ?? ""
        }
    }
}

extension IPAddress {
    /// The reverse DNS name, which CAs send as SNI when validating an IP address (RFC 8738 section 6).
    var reverseDNSName: String {
        let bytes = self.bytes().reversed()
        if self.isIPv4 { return bytes.map { "\($0)." }.joined() + "in-addr.arpa" }
        return bytes.flatMap { [$0 & 15, $0 >> 4] }.map { "\(String($0, radix: 16))." }.joined() + "ip6.arpa"
    }
}
