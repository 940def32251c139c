import ConfigurationReader

// Handles certificates and other files that are missing on this host and would prevent loading.

extension ImportedConfig {
    /// Replaces settings whose files do not exist with comments.
    mutating func omitMissingFiles(
        _ environment: any ConfigurationEnvironment,
        _ diagnostics: ImportDiagnosticCollector,
        reportingAt position: FilePosition
    ) {
        for index in listeners.indices {
            for key in ["certificates", "client_certificates"] {
                guard let value = listeners[index].settings["tls.\(key)"] else { continue }
                listeners[index].settings["tls.\(key)"] = value.withAbsolutePaths(environment)
            }
        }
        func exists(_ path: String?) -> Bool {
            guard let path else { return true }
            do throws(ConfigurationFileReadError) {
                _ = try environment.readFile(at: path)
                return true
            } catch {
                // An existing file that the importer cannot read may still be readable by the Apus process.
                if case .failure(let reason) = error { return !reason.contains("No such file") }
                return true
            }
        }
        func report(_ path: String, _ advice: String) {
            diagnostics.add(.fileMissing, path, at: position, advice)
        }
        for index in listeners.indices {
            guard let tls = listeners[index].settings["tls"] else { continue }
            let certificates = (tls.settings["certificates"]?.elements ?? []).filter { certificate in
                exists(certificate.text ?? certificate.settings["certificate"]?.text)
                    && exists(certificate.settings["key"]?.text)
            }
            let caFile = tls.settings["client_certificates.ca"]?.text
            if !certificates.isEmpty, exists(caFile), exists(tls.settings["client_certificates.crl"]?.text) {
                for path in tls.settings["certificates"]?.allStrings ?? [] where !exists(path) {
                    report(path, "listener \(listeners[index].name) serves another of its certificates instead")
                }
                listeners[index].settings["tls.certificates"] = .list(certificates)
                continue
            }
            let missing = Setting.mapping(tls.settings).allStrings.filter { $0.hasPrefix("/") && !exists($0) }
            let closed = listeners[index].unusableTLSMessage
            for path in missing { report(path, "\(closed): copy the file here and import again") }
            if missing.isEmpty { report("certificate", "\(closed): set a certificate file and import again") }
            listeners[index].denyAllClients(removingTLS: tls)
        }
        for index in listeners.indices {
            listeners[index].omitErrorPages(where: { !exists($0) }) { report($0, "the default error page is used") }
        }
        for path in listeners.flatMap(\.authFiles) where !exists(path) {
            report(path, "Apus does not start until the file exists")
        }
        // A disabled TCP or UDP listener cannot respond with 503 as an HTTP listener does, so it is omitted. Say so in a comment.
        for listener in listeners where listener.kind != .http && listener.routes.isEmpty {
            comments += ["\(listener.name) on \(listener.address) is omitted:"] + listener.comments
        }
        for index in pools.indices {
            for key in ["tls", "health_check.tls"] {
                pools[index].omitTLSFiles(under: key, where: { !exists($0) }, reportMissing: report)
            }
        }
    }
}

extension ImportedConfig.Pool {
    /// A server name for which no CA issues certificates, so that backend verification always fails.
    private static let unverifiableServerName: Setting = "ca-missing.invalid"

    /// Removes references to missing TLS files.
    ///
    /// If a pool's CA file is missing, no backend certificate passes verification.
    fileprivate mutating func omitTLSFiles(
        under tls: String,
        where isMissing: (String) -> Bool,
        reportMissing: (String, String) -> Void
    ) {
        for (key, other) in [
            ("\(tls).ca", "\(tls).ca"), ("\(tls).certificate", "\(tls).key"), ("\(tls).key", "\(tls).certificate"),
        ] {
            guard let path = settings[key]?.text, isMissing(path) else { continue }
            (settings[key], settings[other]) = (nil, nil)
            if key == "\(tls).ca" { settings["\(tls).verify_depth"] = nil }
            comments.append("FILE MISSING: \(key): \(path)")
            if key == "\(tls).ca", settings["\(tls).verify"]?.text != "false" {
                reportMissing(path, "pool \(name) cannot verify backends: copy the file here and import again")
                settings["\(tls).server_name"] = Self.unverifiableServerName
            } else {
                reportMissing(path, "omitted from pool \(name)")
            }
            if settings[tls] == nil { settings["\(tls).verify"] = "true" }
        }
    }
}

extension ImportedConfig.Listener {
    /// The message for a listener that is disabled because its TLS settings are unusable.
    var unusableTLSMessage: String {
        kind == .http ? "\(name) returns 503 for all requests" : "the listener \(name) is disabled"
    }

    /// Removes a listener's unusable TLS settings and denies all clients.
    ///
    /// An HTTP listener keeps its routes behind a new first route that responds with 503. That route explicitly matches
    /// every client address, because `apus check` rejects any route that follows one without a `match`.
    mutating func denyAllClients(removingTLS tls: Setting) {
        settings["tls"] = nil
        let remedy = kind == .http ? "; or add this setting to the listener and delete its first route" : ", which adds"
        comments += [
            "CERTIFICATE MISSING: \(unusableTLSMessage). Put the files on this host and import again\(remedy):",
            "tls: \(YAMLWriter.renderInFlowStyle(tls))",
        ]
        guard kind == .http else { return routes = [] }
        var rejection = ImportedRoute.responding(
            withStatus: 503,
            comments: ["Keeps the site from being served without TLS."]
        )
        let everybody = ConditionExpression.condition(.client, ["0.0.0.0/0", "::/0", "unix"].map { .exact($0) })
        rejection.match = RouteMatchBuilder().routeMatches(for: everybody)?.first ?? GeneratedRouteMatch()
        // Never prompt for a password over plaintext.
        if let key = InvalidSettingRemover.authSettingNames.first(where: { settings[$0] != nil }) {
            rejection.settings[key] = "off"
        }
        routes.insert(rejection, at: 0)
    }

    /// The password and JWKS files that the listener uses.
    fileprivate var authFiles: [String] {
        let files = ([settings] + routes.map(\.settings)).flatMap { settings in
            ["basic_auth.users_file", "jwt.jwks_file"].compactMap { settings[$0]?.text }
        }
        var seen: Set<String> = []
        return files.filter { seen.insert($0).inserted }
    }

    /// Omits error pages whose files are missing, so that the defaults apply.
    fileprivate mutating func omitErrorPages(where isMissing: (String) -> Bool, reportMissing: (String) -> Void) {
        var (missing, seen): ([String], Set<String>) = ([], [])
        func omit(_ settings: inout Settings) {
            for page in settings["error_pages"]?.settings.entries ?? [] {
                guard let path = page.value.text, isMissing(path) else { continue }
                settings[["error_pages", page.key]] = nil
                reportMissing(path)
                let comment = "FILE MISSING: error_pages: {\(page.key): \(path)}"
                if seen.insert(comment).inserted { missing.append(comment) }
            }
        }
        omit(&self.settings)
        for index in self.routes.indices { omit(&self.routes[index].settings) }
        self.comments += missing
    }
}

extension Setting {
    /// The value with absolute paths in place of relative ones.
    fileprivate func withAbsolutePaths(_ environment: any ConfigurationEnvironment) -> Setting {
        switch self {
        case .text(let path) where path.hasPrefix("/") || !path.contains("."): self
        case .text(let path): .text(environment.canonicalPath(of: path))
        case .list(let elements): .list(elements.map { $0.withAbsolutePaths(environment) })
        case .mapping(let settings):
            .mapping(
                Settings(
                    entries: settings.entries.map {
                        .init(key: $0.key, value: $0.value.withAbsolutePaths(environment))
                    }
                )
            )
        }
    }
}

extension ConfigurationEnvironment {
    /// The absolute form of a directory that ends in a slash, or is empty for the working directory.
    func absoluteDirectory(_ path: String) -> String {
        path.hasPrefix("/") ? path : canonicalPath(of: path + ".").withTrailingSlash
    }
}
