import ApusConfiguration
import Base

extension ACMESettings {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ACMEKeys.certificates) else { return nil }
        var certificates = Self()
        certificates.contactEmail = section.readOptional("email", readEmail)
        certificates.acmeServer = section.read("acme_server", default: certificates.acmeServer, ACMEServer.read)
        certificates.externalAccount = section.readOptional("account", ExternalAccount.read)
        if certificates.acmeServer == ACMEServer.zeroSSL, section.field("account") == nil {
            section.field("acme_server")?
                .reportError(
                    "zerossl needs account: {key_id: ID, hmac_file: FILE}, with the EAB credentials from its website"
                )
        }
        certificates.dnsChallenge = section.readOptional("dns", DNS.read)
        certificates.certificateProfile = section.readOptional("profile") {
            readPrintableName($0, expecting: "an ACME profile name")
        }
        certificates.preferredChainRootName = section.readOptional("chain") {
            readPrintableName($0, expecting: "a name such as ISRG Root X1")
        }
        certificates.permissionURL = section.readOptional("on_demand", readPermissionURL)
        if let challenge = section.field("challenge") {
            if certificates.dnsChallenge != nil {
                challenge.reportError("'challenge' and 'dns' are mutually exclusive; remove one")
            }
            certificates.challenges = section.choice("challenge").map { [$0] } ?? []
        }
        return certificates
    }

    private static func readPermissionURL(_ field: ConfigurationValue) -> String? {
        let example: String = "such as http://127.0.0.1:8000/allowed"
        return ConfigurationSection(field, ACMEKeys.onDemand)?
            .requiredField("ask", hintIfMissing: "the URL that allows or denies each domain, \(example)")?
            .parseHTTPURL(expecting: "an http or https URL without credentials, \(example)")?.text
    }

    private static func readPrintableName(_ field: ConfigurationValue, expecting expected: String) -> String? {
        guard let text = field.text(expecting: expected) else { return nil }
        guard (1...200).contains(text.utf8.count), NameSyntax.isPrintable(text) else {
            field.reportExpected(expected)
            return nil
        }
        return text
    }

    private static func readEmail(_ field: ConfigurationValue) -> String? {
        let expected = "an email address that you monitor, not one at example.com"
        guard let text = field.text(expecting: expected) else { return nil }
        let parts = text.split(separator: "@", omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty, NameSyntax.isDomain(String(parts[1])),
            NameSyntax.isVisibleASCII(text)
        else {
            field.reportExpected(expected)
            return nil
        }
        return text
    }
}

extension ACMESettings.ACMEServer {
    /// Parses a well-known server name, or a mapping with an ACME directory URL.
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            return field.keyword(oneOf: ACMEKeys.serverNames).flatMap { wellKnownServersByName[$0] }
        }
        guard let section = ConfigurationSection(field, ACMEKeys.server),
            let url = section.requiredField(
                "url",
                hintIfMissing: "the ACME directory, such as https://ca.example/acme/directory"
            )
        else { return nil }
        let expected = "a URL that begins with https://"
        guard let text = url.text(expecting: expected) else { return nil }
        guard text.hasPrefix("https://"), text.utf8.count > 8, NameSyntax.isVisibleASCII(text) else {
            url.reportExpected(expected)
            return nil
        }
        return Self(directoryURL: text, caFile: section.readOptional("ca") { $0.parseCAFilePath() })
    }
}

extension ACMESettings.ExternalAccount {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ACMEKeys.account),
            let keyID = section.requiredField("key_id", hintIfMissing: "the EAB key ID issued by the CA")?.text(),
            let file = section.requiredField("hmac_file", hintIfMissing: "the file with the EAB key issued by the CA"),
            let path = file.absolutePath(of: "a file")
        else { return nil }
        file.report.deferCheck(file: .accountKey(path), at: file)
        return Self(keyID: keyID, keyFile: path)
    }
}

extension ACMESettings.DNS {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ACMEKeys.dns) else { return nil }
        let exec = section.field("exec")
        guard
            let provider = section.field("server") == nil ? readDNSHookPrograms(section) : readDNSUpdateServer(section)
        else {
            return nil
        }
        if case .server = provider { exec?.reportError("'exec' and 'server' are mutually exclusive; remove one") }
        return Self(provider: provider, propagationDelay: section.duration("wait") ?? .seconds(30))
    }

    private static func readDNSHookPrograms(_ section: ConfigurationSection) -> Provider? {
        let purpose = "the program that sets and removes TXT records; or 'server', a name server that takes updates"
        guard let exec = section.requiredField("exec", hintIfMissing: purpose) else { return nil }
        guard case .mapping = exec.value else {
            return exec.absolutePath(of: "a program").map { .programs(present: $0, cleanup: $0) }
        }
        guard let hooks = ConfigurationSection(exec, ACMEKeys.hooks),
            let present = hooks.requiredField("present", hintIfMissing: "the program that sets a TXT record")?
                .absolutePath(
                    of: "a program"
                ),
            let cleanup = hooks.requiredField("cleanup", hintIfMissing: "the program that removes a TXT record")?
                .absolutePath(
                    of: "a program"
                )
        else { return nil }
        return .programs(present: present, cleanup: cleanup)
    }

    private static func readDNSUpdateServer(_ section: ConfigurationSection) -> Provider? {
        guard let address = section.field("server")?.parseNameServerAddress(),
            let name = section.requiredField("key_name", hintIfMissing: "the name of the TSIG key for DNS updates")?
                .text(),
            let file = section.requiredField("key_file", hintIfMissing: "the file with the TSIG key in base64"),
            let path = file.absolutePath(of: "a file")
        else { return nil }
        file.report.deferCheck(file: .accountKey(path), at: file)
        return .server(Server(address: address, tsigKeyName: name, tsigKeyFile: path))
    }
}

extension Listener.TLS {
    /// The maximum number of host names for which one listener orders ACME certificates.
    fileprivate static let maxACMENames = 1_000
    /// The maximum number and total length of the names in one certificate.
    private static let nameLimitsPerCertificate = (names: 100, bytes: 1_500)

    /// Parses `tls.auto`: the host names to order ACME certificates for, or `true` to use the routes' hosts.
    ///
    /// The names in a nested list share one certificate, and are returned as one space-separated string.
    static func readACMENames(_ field: ConfigurationValue, routeHosts: [String], acceptsDynamicRoutes: Bool) -> [String]
    {
        if takesACMENamesFromRoutes(field) {
            if routeHosts.isEmpty, !acceptsDynamicRoutes {
                field.reportError("no route has an exact host to order a certificate for; write {auto: [example.com]}")
            } else if routeHosts.count > maxACMENames {
                field.reportError(
                    "the routes have \(routeHosts.count) host names, but a listener orders certificates for at most \(maxACMENames)"
                )
            }
            return routeHosts
        }
        if field.isOff { return [] }
        var seen: Set<String> = []
        return field.list(of: "host names", limit: maxACMENames).compactMap { element in
            guard case .list = element.value else {
                return readCertificateName(element).flatMap { seen.insert($0).inserted ? $0 : nil }
            }
            let names = element.list(of: "host names", limit: nameLimitsPerCertificate.names).compactMap(
                readCertificateName
            )
            // Sort the names, so that reordering them in the file does not order a new certificate.
            let shared = names.filter { seen.insert($0).inserted }.sorted().joined(separator: " ")
            if shared.utf8.count > nameLimitsPerCertificate.bytes {
                element.reportError(
                    "a certificate's names may total at most \(nameLimitsPerCertificate.bytes) bytes; split them up"
                )
            }
            return shared.isEmpty ? nil : shared
        }
    }

    /// Whether `tls.auto` takes the certificate names from the routes' hosts instead of listing them.
    static func takesACMENamesFromRoutes(_ field: ConfigurationValue) -> Bool {
        field.isKeyword("auto") || field.value.boolValue == true
    }

    private static func readCertificateName(_ field: ConfigurationValue) -> String? {
        let expected = "a host name such as www.example.com"
        guard let text = field.text(expecting: expected)?.lowercased() else { return nil }
        // A CA cannot validate loopback or wildcard addresses.
        if let address = IPAddress(text), !address.isLoopback, !address.isWildcard { return address.text }
        let name = text.hasPrefix("*.") ? String(text.dropFirst(2)) : text
        guard NameSyntax.isDomain(name), name.contains("."), ScopedIPAddress(v4: name) == nil else {
            field.reportExpected(expected)
            return nil
        }
        return text
    }
}

extension Listener {
    /// If the listener orders certificates for its routes, sets the ACME names to the static routes' hosts plus
    /// `dynamicHosts`, and returns a warning if there are too many.
    mutating func updateACMEHosts(dynamicHosts: [Route.Host]) -> String? {
        guard tls?.usesACMEForRouteHosts == true else { return nil }
        let names = (routes.flatMap(\.match.hosts) + dynamicHosts).certificateNames
        let limit = TLS.maxACMENames
        tls?.acmeNames = Array(names.prefix(limit))
        return names.count > limit
            ? "the routes have \(names.count) host names, but certificates are ordered only for the first \(limit)"
            : nil
    }

    fileprivate var isPlainHTTP: Bool { tls == nil && tcpRoutes == nil && udpSessionLimits == nil }

    /// Returns the listener with HTTP-01 challenges enabled if ACME is used and it serves plaintext HTTP.
    func servingACMEChallenges(if usesACME: Bool) -> Listener {
        var listener = self
        listener.servesACMEChallenges = usesACME && isPlainHTTP
        return listener
    }
}

extension ACMESettings {
    /// Chooses between the HTTP-01 and TLS-ALPN-01 challenges by the listeners' ports, unless the configuration sets one.
    ///
    /// Ports may be remapped in front of the node, so the other challenge stays as a fallback if a listener supports
    /// it.
    func withChallengesSuited(to listeners: [Listener]) -> Self {
        guard challenges == Challenge.allCases else { return self }
        var certificates = self
        let plain = listeners.filter(\.isPlainHTTP)
        // A listener on a systemd socket has an unknown port, so assume that it may be port 80.
        let mayServePort80 = plain.contains { $0.port == nil || $0.port == 80 }
        if plain.isEmpty {
            // A CDN blocks TLS-ALPN-01, but redirects HTTP-01 to an HTTPS listener.
            certificates.challenges =
                listeners.contains { $0.usesACME && $0.tcpRoutes == nil } ? [.tls, .http] : [.tls]
        } else if !mayServePort80, listeners.contains(where: { $0.port == 443 && $0.usesACME }) {
            certificates.challenges = [.tls, .http]
        }
        return certificates
    }
}

extension Listener {
    fileprivate var port: Int? { if case .ip(_, let port)? = address { port } else { nil } }
}

extension [Route.Host] {
    /// The distinct exact host names for which a CA can issue certificates.
    var certificateNames: [String] {
        var seen: Set<String> = []
        return compactMap { host in
            guard case .exact(let name) = host, name.contains("."), ScopedIPAddress(v4: name) == nil,
                !name.contains(":"),
                seen.insert(name).inserted
            else { return nil }
            return name
        }
    }
}

extension Configuration {
    /// Reports settings that prevent listeners from ordering certificates.
    static func checkACMERequirements(
        _ section: ConfigurationSection,
        _ acmeSettings: ACMESettings?,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        cluster: Cluster?
    ) {
        if checkOnDemand(section, listeners: listeners, cluster: cluster) { return }
        let automatic = listeners.filter(\.listener.usesACME)
        guard let first = automatic.first else {
            if !section.isAwaitingFirstRollout {
                section.field("certificates")?.reportWarning(
                    "no listener has 'tls: auto', so no certificates are ordered"
                )
            }
            return
        }
        let field = AddressConflictChecker.configuredValue("tls", of: first.field) ?? first.field
        guard section.field("certificates") != nil else {
            return field.reportError("requires a 'certificates' section, such as {acme_server: letsencrypt}")
        }
        let together = automatic.flatMap { $0.listener.tls?.acmeNames ?? [] }
        let names = together.flatMap { $0.split(separator: " ").map(String.init) }
        let wildcard = names.first { $0.hasPrefix("*.") }
        if let wildcard, acmeSettings?.dnsChallenge == nil {
            field.reportError(
                "\(DiagnosticFormatter.quoted(wildcard)) requires the DNS challenge; set 'certificates.dns'"
            )
        }
        if let address = names.first(where: { IPAddress($0) != nil }), acmeSettings?.dnsChallenge != nil {
            field.reportError(
                "\(DiagnosticFormatter.quoted(address)) cannot use the DNS challenge; remove it or 'certificates.dns'"
            )
        }
        for (listener, field) in automatic {
            guard let tls = listener.tls else { continue }
            acmeSettings?.warnAboutRejectedOrders(
                of: tls,
                at: AddressConflictChecker.configuredValue("tls", of: field) ?? field
            )
        }
        if !listeners.contains(where: \.listener.isPlainHTTP), acmeSettings?.challenges == [.http] {
            field.reportWarning(
                "http-01 needs a listener without 'tls' on port 80; add one, or remove 'challenge'"
            )
        }
        if case .insecure? = cluster?.security {
            field.reportWarning(
                "an insecure cluster shares no private keys, so each node orders certificates; set 'key_file'"
            )
        }
    }

    /// Reports a setting that on-demand certificates lack, and returns whether there is one.
    private static func checkOnDemand(
        _ section: ConfigurationSection,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        cluster: Cluster?
    ) -> Bool {
        let setting: ConfigurationValue? = section.field("certificates").flatMap {
            AddressConflictChecker.configuredValue("on_demand", of: $0)
        }
        let listener: ConfigurationValue? = listeners.first { $0.listener.tls?.ordersOnDemand == true }?.field
        if let listener, setting == nil {
            let field: ConfigurationValue = AddressConflictChecker.configuredValue("tls", of: listener) ?? listener
            field.reportError("'on_demand' requires a permission URL; set certificates: {on_demand: {ask: URL}}")
        } else if let setting, listener == nil, !section.isAwaitingFirstRollout {
            setting.reportError("no listener uses it; set tls: {on_demand: true} on a listener, or remove it")
        } else if let setting, case .insecure? = cluster?.security {
            setting.reportError("an insecure cluster shares no private keys; set 'cluster.key_file'")
        } else {
            return false
        }
        return true
    }
}
