import NIOHTTP1

/// The admin API path `/v1/certificates/{name}`, percent-encoded by ``AdminPathSegment``.
package enum CertificatePath {
    fileprivate static let prefix: String = "/v1/certificates/"

    static func matches(_ path: String) -> Bool {
        path.hasPrefix(prefix) && path.count > prefix.count && !path.dropFirst(prefix.count).contains("/")
    }

    package static func encodedPath(forDomain name: String) -> String { prefix + AdminPathSegment.encoded(name) }
}

/// The admin API path `/v1/certificates/{name}/renew`, percent-encoded by ``AdminPathSegment``.
enum RenewalPath {
    private static let (prefix, suffix) = (CertificatePath.prefix, "/renew")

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

extension AdminClient {
    /// Fetches all pages of the on-demand names in a state.
    package func domains(in state: String) throws(AdminClientError) -> [CertificateReport] {
        let path: String = "\(CertificateRoutes.domainsPath)?state=\(AdminPathSegment.encoded(state))&after="
        var reports: [CertificateReport] = []
        var next: String? = ""
        while let after = next {
            let page: DomainsDocument = try read(DomainsDocument.self, at: path + AdminPathSegment.encoded(after))
            reports += page.certificates
            next = page.next
        }
        return reports
    }
}

/// The routes that report and renew certificates.
enum CertificateRoutes {
    static let domainsPath: String = "/v1/domains"
    private static let pageSize: Int = 500

    /// `GET /v1/certificates`.
    static func list(_ handlers: AdminHandlers) async throws -> ControlResponse {
        try .json(
            CertificatesDocument(
                certificates: await handlers.certificates(),
                onDemandCounts: await handlers.onDemandCounts()
            )
        )
    }

    /// `GET /v1/certificates/{name}`.
    static func status(_ request: ControlRequest, _ handlers: AdminHandlers) async throws -> ControlResponse {
        guard let name = request.path.split(separator: "/").last.flatMap({ AdminPathSegment.decoded($0) })?.lowercased()
        else {
            throw ControlServerRouter.Rejection.noSuchPath(request.path)
        }
        if let report = await handlers.certificate(name) { return try .json(report) }
        let reason: String? = await handlers.onDemandRejection(name).map { "\(name) has no certificate: \($0)" }
        throw ControlServerRouter.Rejection(
            .notFound,
            reason ?? "no ACME certificate is managed for \(name.prefix(253))"
        )
    }

    /// `GET /v1/domains`.
    static func domains(_ request: ControlRequest, _ handlers: AdminHandlers) async throws -> ControlResponse {
        let query: AdminQueryParameters = try AdminQueryParameters(request.query, keys: ["state", "after"])
        guard let states = await handlers.onDemandCounts()?.keys.sorted() else {
            throw ControlServerRouter.Rejection(.notFound, "certificates.on_demand is not configured")
        }
        guard let state = query["state"], states.contains(state) else {
            throw ControlServerRouter.Rejection(
                .badRequest,
                "the state must be one of \(states.joined(separator: ", "))"
            )
        }
        let found: [CertificateReport] = await handlers.onDemandNames(state, query["after"] ?? "", pageSize)
        return try .json(
            DomainsDocument(certificates: found, next: found.count == pageSize ? found.last?.domainName : nil)
        )
    }

    /// `POST /v1/certificates/{name}/renew`.
    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        [
            MutatingAdminRoutes.commandRoute(.POST, .renewal) { request in
                try AdminCommandBodyCodec.requireEmptyBody(request.body)
                try MutatingAdminRoutes.throwIfFailed(
                    await handlers.renewCertificate(RenewalPath.domainName(in: request.path))
                )
                return try await list(handlers)
            }
        ]
    }
}
