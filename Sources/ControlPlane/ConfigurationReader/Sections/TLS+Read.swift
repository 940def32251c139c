import ApusConfiguration
import Base

extension Listener.TLS {
    /// The maximum number of certificates per listener.
    private static let maxCertificates = 1_024
    /// The maximum number of ALPN protocols per listener.
    private static let maxALPNProtocols = 32

    /// Parses a listener's `tls`.
    ///
    /// `routeHosts` lists the hosts of its static routes; the dynamic `sources` may add more.
    static func read(_ field: ConfigurationValue, routeHosts: [Route.Host], sources: Set<DynamicConfigSourceKind> = [])
        -> Self?
    {
        let acceptsDynamicRoutes = !sources.isEmpty
        if field.isKeyword("auto") {
            let names = readACMENames(
                field,
                routeHosts: routeHosts.certificateNames,
                acceptsDynamicRoutes: acceptsDynamicRoutes
            )
            return Self(
                certificates: [],
                acmeNames: names,
                usesACMEForRouteHosts: true,
                minimumVersion: .version12,
                ciphers: TLSCiphers.mozillaIntermediate,
                handshakeLimits: .defaults
            )
        }
        guard let section = ConfigurationSection(field, ListenerKeys.tls) else { return nil }
        let auto = section.field("auto")
        let automatic =
            auto.map {
                readACMENames($0, routeHosts: routeHosts.certificateNames, acceptsDynamicRoutes: acceptsDynamicRoutes)
            } ?? []
        let followsRoutes = auto.map(Self.takesACMENamesFromRoutes) ?? false
        let purpose = "a TLS listener needs a certificate, such as {certificate: FILE, key: FILE}, or 'auto'"
        let isOnDemand: Bool = section.boolean("on_demand") ?? false
        let needsFiles =
            automatic.isEmpty && !isOnDemand && !(followsRoutes && acceptsDynamicRoutes)
            && !sources.contains(.kubernetes)
        let files =
            needsFiles ? section.requiredField("certificates", hintIfMissing: purpose) : section.field("certificates")
        let list = files?.list(of: "certificates", limit: maxCertificates)
        let minimum: MinimumTLSVersion = section.choice("minimum_version") ?? .version12
        var tls = Self(
            certificates: (list ?? []).compactMap(CertificateFiles.read),
            acmeNames: automatic,
            usesACMEForRouteHosts: followsRoutes,
            minimumVersion: minimum,
            ciphers: TLSCiphers.read(section, minimumVersion: minimum),
            clientCertificates: section.readOptional("client_certificates", Listener.ClientCertificates.read),
            hsts: section.readOptional("hsts", Listener.HSTS.read),
            handshakeLimits: section.read("handshakes", default: .defaults, Listener.Handshakes.read)
        )
        tls.ordersOnDemand = isOnDemand
        tls.rejectsUnknownSNI = section.boolean("strict_sni") ?? false
        let protocols = section.field("alpn")?.list(of: "protocols", limit: maxALPNProtocols)
        tls.alpnProtocols = (protocols ?? []).compactMap(TCPListenerRoute.readALPNProtocol)
        return tls
    }
}

extension TLSCiphers {
    /// Parses `ciphers`, which applies only to TLS 1.2.
    fileprivate static func read(_ section: ConfigurationSection, minimumVersion minimum: MinimumTLSVersion) -> [String]
    {
        guard let field = section.field("ciphers") else { return self.mozillaIntermediate }
        if minimum == .version13 {
            field.reportError("applies only to TLS 1.2; remove it or set minimum_version to 1.2")
        }
        return field.list(of: "cipher suites", limit: self.allSupported.count).compactMap {
            $0.keyword(oneOf: self.allSupported)
        }
    }
}

extension Listener.ClientCertificates {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ListenerKeys.clientCertificates) else { return nil }
        let mode = section.keyword("mode") ?? "required"
        let caField = section.requiredField("ca", hintIfMissing: "the CA file that verifies client certificates")
        guard let path = caField?.parseCAFilePath() else { return nil }
        let revocations = section.readOptional("crl") { field in
            let list = field.absolutePath(of: "a file")
            if let list { field.report.deferCheck(file: .crlFile(list, caFile: path), at: field) }
            return list
        }
        let depth = section.integer("verify_depth")
        return Self(caFile: path, crlFile: revocations, areRequired: mode == "required", verifyDepth: depth)
    }
}

extension Listener.HSTS {
    /// The minimum HSTS `max_age` that browsers' preload lists require.
    private static let minMaxAgeForPreload = Duration.seconds(365 * 86_400)

    /// Parses the HSTS `max_age`, requiring whole seconds because a value rounded down to 0 would turn HSTS off.
    private static func readMaxAge(_ field: ConfigurationValue) -> Duration? {
        guard let age = field.duration(in: .upToTenYears) else { return nil }
        guard age.components.attoseconds == 0 else {
            field.reportError("must be whole seconds, such as 31536000s; 0s clears the HSTS policy")
            return nil
        }
        return age
    }

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ListenerKeys.hsts) else { return nil }
        let hsts = Self(
            maxAge: section.read("max_age", default: defaults.maxAge, readMaxAge),
            includesSubdomains: section.boolean("include_subdomains") ?? false,
            sendsPreloadDirective: section.boolean("preload") ?? false
        )
        if hsts.sendsPreloadDirective, !hsts.includesSubdomains || hsts.maxAge < minMaxAgeForPreload {
            section.field("preload")?.reportError("needs include_subdomains: true and a max_age of 8760h or more")
        }
        return hsts
    }
}

extension Listener.Handshakes {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ListenerKeys.handshakes) else { return nil }
        return Self(
            maxConcurrent: section.integer("limit") ?? defaults.maxConcurrent,
            timeout: section.duration("timeout") ?? defaults.timeout
        )
    }
}

extension Pool.TLS {
    /// Reads the `tls` of a pool with these backends.
    static func read(_ field: ConfigurationValue, backends: [Pool.Backend]) -> Self? {
        guard let section = ConfigurationSection(field, PoolKeys.tls) else { return nil }
        var tls = Self.defaults
        tls.verifiesCertificate = section.boolean("verify") ?? tls.verifiesCertificate
        tls.caFile = section.readOptional("ca") { $0.parseCAFilePath() }
        tls.verifyDepth = section.integer("verify_depth")
        if section.field("ca") == nil {
            section.field("verify_depth")?.reportError("requires a CA file; add 'ca', or remove 'verify_depth'")
        }
        tls.usesRequestHostForSNI = section.field("server_name")?.isKeyword("${host}") == true
        if !tls.usesRequestHostForSNI { tls.serverName = section.readOptional("server_name", readServerName) }
        tls.minimumVersion = section.choice("minimum_version") ?? tls.minimumVersion
        tls.ciphers = TLSCiphers.read(section, minimumVersion: tls.minimumVersion)
        if let weak = tls.ciphers.first(where: { !TLSCiphers.isForwardSecret($0) }) {
            section.field("ciphers")?.reportWarning(
                "\(weak) has no forward secrecy; use it only for servers that support nothing better"
            )
        }
        tls.clientCertificate = CertificateFiles.read(section)
        if !tls.verifiesCertificate {
            section.field("ca")?.reportError("has no effect with 'verify: false'; remove 'ca' or enable 'verify'")
        }
        let unixBackend = backends.first(where: \.isUnixSocket)
        if tls.verifiesCertificate, section.field("server_name") == nil, let unixBackend {
            field.reportError(
                "needs 'server_name', since \(DiagnosticFormatter.quoted(unixBackend.name)) has no host name or IP"
            )
        }
        return tls
    }

    private static func readServerName(_ field: ConfigurationValue) -> String? {
        let expected = "a host name such as app.example"
        return field.text(expecting: expected) { NameSyntax.isDomain($0) && ScopedIPAddress(v4: $0) == nil }
    }
}

extension CertificateFiles {
    /// Parses an entry of `certificates`: the path of a combined certificate and key file, or a mapping.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            guard let path = field.absolutePath(of: "a file with a certificate and its key") else { return nil }
            field.report.deferCheck(file: .certificate(path), at: field)
            field.report.deferCheck(file: .key(path, certificate: path), at: field)
            return Self(certificatePath: path, privateKeyPath: path)
        }
        guard let section = ConfigurationSection(field, ListenerKeys.certificate),
            section.requiredField("certificate", hintIfMissing: "the file with the certificate and its intermediates")
                != nil
        else { return nil }
        return read(section)
    }

    /// Parses `certificate` and `key`, or returns nil without a certificate; `key` may be omitted if the certificate
    /// file also contains the private key.
    static func read(_ section: ConfigurationSection) -> Self? {
        guard let certificate = section.field("certificate") else {
            section.field("key")?.reportError("requires 'certificate'; remove it or add a certificate")
            return nil
        }
        guard let path = certificate.absolutePath(of: "a file") else { return nil }
        let key = section.field("key")
        let keyPath = key.map { $0.absolutePath(of: "a file") } ?? path
        certificate.report.deferCheck(file: .certificate(path), at: certificate)
        guard let keyPath else { return nil }
        certificate.report.deferCheck(file: .key(keyPath, certificate: path), at: key ?? certificate)
        return Self(certificatePath: path, privateKeyPath: keyPath)
    }
}

extension ClosedRange<Int> {
    /// The range of `verify_depth`, in intermediate CAs.
    static var validVerifyDepths: Self { 0...100 }
}

extension ConfigurationValue {
    /// Parses the absolute path of a CA file.
    func parseCAFilePath() -> String? {
        guard let path = absolutePath(of: "a file") else { return nil }
        report.deferCheck(file: .caFile(path), at: self)
        return path
    }
}
