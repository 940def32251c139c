import Base

extension ACMESettings {
    static func read(_ field: ConfigurationValue) -> Self? {
        let keys = ["email", "acme_server", "account", "challenge", "dns", "profile", "chain"]
        guard let section = Section(field, keys: keys) else { return nil }
        var certificates = Self()
        certificates.email = section.readOptional("email", readEmail)
        certificates.acmeServer = section.read("acme_server", default: certificates.acmeServer, ACMEServer.read)
        certificates.account = section.readOptional("account", ExternalAccount.read)
        if certificates.acmeServer == ACMEServer.zeroSSL, section.field("account") == nil {
            section.field("acme_server")?
                .fail("zerossl needs account: {key_id: ID, hmac_file: FILE}, with the EAB credentials from its website")
        }
        certificates.dns = section.readOptional("dns", DNS.read)
        certificates.profile = section.readOptional("profile") { readPrintableName($0, "an ACME profile name") }
        certificates.chain = section.readOptional("chain") { readPrintableName($0, "a name such as ISRG Root X1") }
        if let challenge = section.field("challenge") {
            if certificates.dns != nil { challenge.fail("challenge and dns exclude each other; remove one") }
            let choice = challenge.choice(of: Challenge.allCases.map(\.rawValue)).flatMap { Challenge(rawValue: $0) }
            certificates.challenges = [choice].compactMap(\.self)
        }
        return certificates
    }

    private static func readPrintableName(_ field: ConfigurationValue, _ expected: String) -> String? {
        guard let text = field.text(expecting: expected) else { return nil }
        guard (1...200).contains(text.utf8.count), NameSyntax.isPrintable(text) else {
            field.failExpecting(expected)
            return nil
        }
        return text
    }

    private static func readEmail(_ field: ConfigurationValue) -> String? {
        let expected = "an email address that you read, not one of example.com"
        guard let text = field.text(expecting: expected) else { return nil }
        let parts = text.split(separator: "@", omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty, NameSyntax.isDomain(String(parts[1])),
            NameSyntax.isVisibleASCII(text)
        else {
            field.failExpecting(expected)
            return nil
        }
        return text
    }
}

extension ACMESettings.ACMEServer {
    /// Parses a well-known server name, or a mapping with an ACME directory URL.
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            return field.choice(of: namedServers.keys.sorted()).flatMap { namedServers[$0] }
        }
        guard let section = Section(field, keys: ["url", "ca"]),
            let url = section.required("url", "the ACME directory, such as https://ca.example/acme/directory")
        else { return nil }
        let expected = "a URL that begins with https://"
        guard let text = url.text(expecting: expected) else { return nil }
        guard text.hasPrefix("https://"), text.utf8.count > 8, NameSyntax.isVisibleASCII(text) else {
            url.failExpecting(expected)
            return nil
        }
        return Self(url: text, caFile: section.readOptional("ca") { $0.caFile() })
    }
}

extension ACMESettings.ExternalAccount {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = Section(field, keys: ["key_id", "hmac_file"]),
            let keyID = section.required("key_id", "the EAB key ID issued by the CA")?.text(),
            let file = section.required("hmac_file", "the file with the EAB key issued by the CA"),
            let path = file.absolutePath(of: "a file")
        else { return nil }
        file.report.deferCheck(file: .accountKey(path), at: file)
        return Self(keyID: keyID, keyFile: path)
    }
}

extension ACMESettings.DNS {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = Section(field, keys: ["exec", "server", "key_name", "key_file", "wait"]) else { return nil }
        let exec = section.field("exec")
        guard
            let provider = section.field("server") == nil ? readDNSHookPrograms(section) : readDNSUpdateServer(section)
        else {
            return nil
        }
        if case .server = provider { exec?.fail("exec and server exclude each other; remove one") }
        let wait = section.read("wait", default: .seconds(30)) { $0.duration(in: .zero ... .seconds(3_600)) }
        return Self(provider: provider, propagationDelay: wait)
    }

    private static func readDNSHookPrograms(_ section: Section) -> Provider? {
        let purpose = "the program that sets and removes TXT records; or 'server', a name server that takes updates"
        guard let exec = section.required("exec", purpose) else { return nil }
        guard case .mapping = exec.value else {
            return exec.absolutePath(of: "a program").map { .programs(present: $0, cleanup: $0) }
        }
        guard let hooks = Section(exec, keys: ["present", "cleanup"]),
            let present = hooks.required("present", "the program that sets a record")?.absolutePath(of: "a program"),
            let cleanup = hooks.required("cleanup", "the program that removes a record")?.absolutePath(of: "a program")
        else { return nil }
        return .programs(present: present, cleanup: cleanup)
    }

    private static func readDNSUpdateServer(_ section: Section) -> Provider? {
        guard let address = section.field("server")?.nameServer(),
            let name = section.required("key_name", "the name of the TSIG key for DNS updates")?.text(),
            let file = section.required("key_file", "the file with that key in base64"),
            let path = file.absolutePath(of: "a file")
        else { return nil }
        file.report.deferCheck(file: .accountKey(path), at: file)
        return .server(Server(address: address, keyName: name, keyFile: path))
    }
}

extension Listener.TLS {
    /// The maximum number of ACME names per listener.
    fileprivate static let maxACMENames = 1_000
    /// The maximum number and total length of the names in one certificate.
    private static let maxNamesPerCertificate = (names: 100, bytes: 1_500)

    /// Parses `auto`: a list of names, or `true` for the routes' hosts.
    ///
    /// A nested list shares one certificate and becomes one space-separated string.
    static func readACMENames(_ field: ConfigurationValue, routed: [String], isOpen: Bool) -> [String] {
        if usesRouteHosts(field) {
            if routed.isEmpty, !isOpen {
                field.fail("no route of the listener names a host exactly; write {auto: [example.com]}")
            } else if routed.count > maxACMENames {
                field.fail("routes name \(routed.count) hosts, but the limit is \(maxACMENames)")
            }
            return routed
        }
        if field.isOff { return [] }
        var seen: Set<String> = []
        return field.list(of: "host names", limit: maxACMENames).compactMap { element in
            guard case .list = element.value else {
                return readCertificateName(element).flatMap { seen.insert($0).inserted ? $0 : nil }
            }
            let names = element.list(of: "host names", limit: maxNamesPerCertificate.names).compactMap(
                readCertificateName
            )
            // Sort the names, so that reordering them in the file does not order a new certificate.
            let shared = names.filter { seen.insert($0).inserted }.sorted().joined(separator: " ")
            if shared.utf8.count > maxNamesPerCertificate.bytes {
                element.fail(
                    "a certificate's names may total at most \(maxNamesPerCertificate.bytes) bytes; split them up"
                )
            }
            return shared.isEmpty ? nil : shared
        }
    }

    /// Whether `tls.auto` takes the certificate names from the routes' hosts instead of listing them.
    static func usesRouteHosts(_ field: ConfigurationValue) -> Bool {
        field.isKeyword("auto") || field.value.boolValue == true
    }

    private static func readCertificateName(_ field: ConfigurationValue) -> String? {
        let expected = "a host name such as www.example.com"
        guard let text = field.text(expecting: expected)?.lowercased() else { return nil }
        // A CA cannot validate loopback or wildcard addresses.
        if let address = IPAddress(text), !address.isLoopback, !address.isWildcard { return address.text }
        let name = text.hasPrefix("*.") ? String(text.dropFirst(2)) : text
        guard NameSyntax.isDomain(name), name.contains("."), ScopedAddress(v4: name) == nil else {
            field.failExpecting(expected)
            return nil
        }
        return text
    }
}

extension Listener {
    /// Sets the ACME names to the static and dynamic routes' hosts, if configured; returns a warning above the limit.
    mutating func updateACMEHosts(and added: [Route.Host]) -> String? {
        guard tls?.ordersForRouteHosts == true else { return nil }
        let names = (routes.flatMap(\.match.hosts) + added).certificateNames
        let limit = TLS.maxACMENames
        tls?.acmeNames = Array(names.prefix(limit))
        return names.count > limit
            ? "routes name \(names.count) hosts, and certificates are ordered for the first \(limit)" : nil
    }

    /// Whether the listener uses ACME, even if it has no hosts yet.
    fileprivate var usesACME: Bool { tls.map { $0.ordersForRouteHosts || !$0.acmeNames.isEmpty } ?? false }

    fileprivate var isPlainHTTP: Bool { tls == nil && streams == nil && sessions == nil }

    /// Returns the listener with HTTP-01 challenges enabled if ACME is used and it serves plaintext HTTP.
    func servingACMEChallenges(_ areOrdered: Bool) -> Listener {
        var listener = self
        listener.servesACMEChallenges = areOrdered && isPlainHTTP
        return listener
    }
}

extension ACMESettings {
    /// Chooses the challenge types that suit the listeners, unless the file sets one.
    ///
    /// Ports may be remapped in front of the node, so the other type stays as a fallback if a listener supports it.
    func withChallengesSuited(to listeners: [Listener]) -> Self {
        guard challenges == Challenge.allCases else { return self }
        var certificates = self
        let plain = listeners.filter(\.isPlainHTTP)
        // The ports of sockets that systemd passes are not known.
        let mayServePort80 = plain.contains { $0.port == nil || $0.port == 80 }
        if plain.isEmpty {
            certificates.challenges = [.tls]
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
            guard case .exact(let name) = host, name.contains("."), ScopedAddress(v4: name) == nil, !name.contains(":"),
                seen.insert(name).inserted
            else { return nil }
            return name
        }
    }
}

extension Configuration {
    /// Reports settings that prevent listeners from ordering certificates.
    static func checkCertificates(
        _ section: Section,
        _ certificates: ACMESettings?,
        listeners: [(listener: Listener, field: ConfigurationValue)],
        cluster: Cluster?
    ) {
        let automatic = listeners.filter(\.listener.usesACME)
        guard let first = automatic.first else {
            if !section.awaitsRollout {
                section.field("certificates")?.warn("no listener has 'tls: auto', so no certificates are ordered")
            }
            return
        }
        let field = AddressConflictChecker.configuredValue("tls", of: first.field) ?? first.field
        guard section.field("certificates") != nil else {
            return field.fail("requires a 'certificates' section, such as {acme_server: letsencrypt}")
        }
        let together = automatic.flatMap { $0.listener.tls?.acmeNames ?? [] }
        let names = together.flatMap { $0.split(separator: " ").map(String.init) }
        let wildcard = names.first { $0.hasPrefix("*.") }
        if let wildcard, certificates?.dns == nil {
            field.fail(
                "\(DiagnosticText.quoted(wildcard)) requires the DNS challenge; set 'certificates.dns'"
            )
        }
        if let address = names.first(where: { IPAddress($0) != nil }), certificates?.dns != nil {
            field.fail(
                "\(DiagnosticText.quoted(address)) cannot use the DNS challenge; remove it or 'certificates.dns'"
            )
        }
        if !listeners.contains(where: \.listener.isPlainHTTP), certificates?.challenges == [.http] {
            field.warn(
                "http-01 needs a listener without 'tls' on port 80; add one, or remove 'challenge'"
            )
        }
        if case .insecure? = cluster?.security {
            field.warn("an insecure cluster shares no private keys, so each node orders separately; use a key_file")
        }
    }
}
