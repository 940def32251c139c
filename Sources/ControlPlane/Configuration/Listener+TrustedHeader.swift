extension Listener {
    /// An entry of `trusted_headers`: a header that the trusted proxies write themselves.
    package enum TrustedHeader: Sendable, Equatable {
        /// `X-Forwarded-For`, which is always trusted; listing it keeps `Forwarded` from standing in for it.
        case addresses
        case scheme, host, port, prefix, realIP, clientCertificate, forwarded
        /// A header that means nothing to Apus, by its lowercase name.
        case other(String)

        /// Classifies a lowercase header name.
        package init(_ name: String) {
            self =
                switch name {
                case "x-forwarded-for": .addresses
                case "x-forwarded-proto": .scheme
                case "x-forwarded-host": .host
                case "x-forwarded-port": .port
                case "x-forwarded-prefix": .prefix
                case "x-real-ip": .realIP
                case "x-forwarded-client-cert": .clientCertificate
                case "forwarded": .forwarded
                default: .other(name)
                }
        }
    }

    /// The names in `trusted_headers` that mean nothing to Apus, such as `x-forwarded-user`.
    package var otherTrustedHeaders: [String] {
        trustedHeaders.compactMap { if case .other(let name) = $0 { name } else { nil } }
    }
}
