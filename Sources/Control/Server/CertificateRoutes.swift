import NIOHTTP1

/// The path of a name's certificate in the admin API, `/v1/certificates/{name}/renew`, percent-encoded as ``PathName`` has it.
enum RenewalPath {
    private static let (prefix, suffix) = ("/v1/certificates/", "/renew")

    /// Whether a path is of this form, whatever name it holds.
    static func matches(_ path: String) -> Bool {
        path.hasPrefix(prefix) && path.hasSuffix(suffix) && path.count > prefix.count + suffix.count
    }

    static func text(_ name: String) -> String { prefix + PathName.encoded(name) + suffix }

    static func name(in path: String) throws(CommandBody.Problem) -> String {
        guard let name = PathName.decoded(path.dropFirst(prefix.count).dropLast(suffix.count)) else {
            throw PathName.problem
        }
        return name.lowercased()
    }
}

/// The route that has a certificate ordered anew.
enum CertificateRoutes {
    /// `POST /v1/certificates/{name}/renew`.
    static func all(_ sources: ControlSources) -> [RouteTable.Entry] {
        [
            CommandRoutes.command(.POST, .renewal) { request in
                try CommandBody.checkEmpty(request.body)
                try CommandRoutes.check(await sources.renewCertificate(RenewalPath.name(in: request.path)))
                return try .json(CertificatesDocument(certificates: await sources.certificates()))
            }
        ]
    }
}
