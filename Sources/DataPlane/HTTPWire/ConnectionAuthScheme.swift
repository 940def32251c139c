/// Connection-oriented authentication: NTLM and, on many servers, Negotiate (RFC 4559).
///
/// The server attributes all later requests on the connection to the authenticated user.
enum ConnectionAuthScheme {
    /// Whether credentials or a challenge use the NTLM or Negotiate scheme.
    static func isNTLMOrNegotiate(_ headerValue: UnsafeRawBufferPointer) -> Bool {
        let scheme = headerValue.drop(while: ByteClass.isSpaceOrTab).prefix(while: ByteClass.isTokenByte)
        let name = UnsafeRawBufferPointer(rebasing: scheme)
        return ASCII.equals(name, "ntlm") || ASCII.equals(name, "negotiate")
    }
}

extension HeadParser {
    /// Whether the last parsed response, a 401 or 407, offers connection-oriented authentication.
    package func offersNTLMOrNegotiateAuth(in bytes: UnsafeRawBufferPointer) -> Bool {
        let challenges = joinedValues(of: response.status == 407 ? "proxy-authenticate" : "www-authenticate", in: bytes)
        return challenges.withUnsafeBytes { challenges in
            challenges.split(separator: Octet.comma).contains {
                ConnectionAuthScheme.isNTLMOrNegotiate(UnsafeRawBufferPointer(rebasing: $0))
            }
        }
    }
}
