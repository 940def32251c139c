import NIOHTTP1

/// The admin API path `/v1/certificates/{name}/renew`, percent-encoded by ``AdminPathSegment``.
enum RenewalPath {
    private static let (prefix, suffix) = ("/v1/certificates/", "/renew")

    /// Whether a path has the form `/v1/certificates/{name}/renew`, without validating the domain name.
    static func matches(_ path: String) -> Bool {
        path.hasPrefix(prefix) && path.hasSuffix(suffix) && path.count > prefix.count + suffix.count
    }

    static func encodedPath(forDomain name: String) -> String { prefix + AdminPathSegment.encoded(name) + suffix }

    static func domainName(in path: String) throws(AdminCommandBodyCodec.ParseError) -> String {
        guard let name = AdminPathSegment.decoded(path.dropFirst(prefix.count).dropLast(suffix.count)) else {
            throw AdminPathSegment.decodingError
        }
        return name.lowercased()
    }
}

/// The route that forces a certificate renewal.
enum CertificateRoutes {
    /// `POST /v1/certificates/{name}/renew`.
    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        [
            MutatingAdminRoutes.commandRoute(.POST, .renewal) { request in
                try AdminCommandBodyCodec.requireEmptyBody(request.body)
                try MutatingAdminRoutes.throwIfFailed(
                    await handlers.renewCertificate(RenewalPath.domainName(in: request.path))
                )
                return try .json(CertificatesDocument(certificates: await handlers.certificates()))
            }
        ]
    }
}
