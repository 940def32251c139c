import ApusConfiguration

// Handles certificates and other files that are missing on this host and would prevent loading.

extension ImportedConfig {
    /// Replaces settings whose files do not exist with comments.
    mutating func omitMissingFiles(
        _ environment: any ConfigurationEnvironment,
        _ remarks: RemarkCollector,
        of position: FilePosition
    ) {
        for index in listeners.indices {
            for key in ["certificates", "client_certificates"] {
                guard let value = listeners[index].settings["tls.\(key)"] else { continue }
                listeners[index].settings["tls.\(key)"] = value.withAbsolutePaths(environment)
            }
        }
        func exists(_ path: String?) -> Bool {
            guard let path else { return true }
            do throws(UnreadableFile) {
                _ = try environment.bytes(of: path)
                return true
            } catch {
                // An existing file that the importer cannot read may still be readable by the Apus process.
                if case .failure(let reason) = error { return !reason.contains("No such file") }
                return true
            }
        }
        func report(_ path: String, _ advice: String) {
            remarks.add(.fileMissing, path, at: position, advice)
        }
        for index in listeners.indices {
            guard let tls = listeners[index].settings["tls"] else { continue }
            let certificates = (tls.settings["certificates"]?.elements ?? []).filter { certificate in
                exists(certificate.text ?? certificate.settings["certificate"]?.text)
                    && exists(certificate.settings["key"]?.text)
            }
            let authority = tls.settings["client_certificates.ca"]?.text
            if !certificates.isEmpty, exists(authority), exists(tls.settings["client_certificates.crl"]?.text) {
                for path in tls.settings["certificates"]?.allStrings ?? [] where !exists(path) {
                    report(path, "its hostnames fall back to another certificate of \(listeners[index].name)")
                }
                listeners[index].settings["tls.certificates"] = .list(certificates)
                continue
            }
            let missing = Setting.mapping(tls.settings).allStrings.filter { $0.hasPrefix("/") && !exists($0) }
            let closed = listeners[index].disabledMessage
            for path in missing { report(path, "\(closed): copy the file here and import again") }
            if missing.isEmpty { report("certificate", "\(closed): set a certificate file and import again") }
            listeners[index].disable(without: tls)
        }
        for index in listeners.indices {
            listeners[index].omitErrorPages(where: { !exists($0) }) { report($0, "the default error page is used") }
        }
        for path in listeners.flatMap(\.authFiles) where !exists(path) {
            report(path, "all requests are denied until the file exists")
        }
        // A TCP or UDP listener cannot send an error response, so it is omitted.
        for listener in listeners where listener.kind != .http && listener.routes.isEmpty {
            comments += ["\(listener.name) on \(listener.address) is omitted:"] + listener.comments
        }
        for index in pools.indices { pools[index].omitFiles(where: { !exists($0) }, report) }
    }
}

extension ImportedConfig.Pool {
    /// A server name for which no CA issues certificates, so that backend verification always fails.
    private static let unverifiableName: Setting = "ca-missing.invalid"

    /// Omits missing TLS files.
    ///
    /// A pool whose CA is missing trusts no backend.
    fileprivate mutating func omitFiles(where isMissing: (String) -> Bool, _ reportMissing: (String, String) -> Void) {
        for (key, other) in [("tls.ca", "tls.ca"), ("tls.certificate", "tls.key"), ("tls.key", "tls.certificate")] {
            guard let path = settings[key]?.text, isMissing(path) else { continue }
            (settings[key], settings[other]) = (nil, nil)
            if key == "tls.ca" { settings["tls.verify_depth"] = nil }
            comments.append("FILE MISSING: \(key): \(path)")
            if key == "tls.ca", settings["tls.verify"]?.text != "false" {
                reportMissing(path, "pool \(name) trusts no backend: copy the file here and import again")
                settings["tls.server_name"] = Self.unverifiableName
            } else {
                reportMissing(path, "omitted from pool \(name)")
            }
            if settings["tls"] == nil { settings["tls.verify"] = "true" }
        }
    }
}

extension ImportedConfig.Listener {
    /// The message for a listener that is disabled because its TLS settings are unusable.
    var disabledMessage: String {
        kind == .http ? "\(name) returns 503 for all requests" : "nothing listens for \(name)"
    }

    /// Removes unusable TLS settings and denies all clients.
    ///
    /// HTTP routes are kept after a route that matches every client address, because `apus check` rejects routes after
    /// one without a match.
    mutating func disable(without tls: Setting) {
        settings["tls"] = nil
        let remedy = kind == .http ? "; or give the listener this key, and delete its first route" : ", which adds"
        comments += [
            "CERTIFICATE MISSING: \(disabledMessage). Put the files on this host and import again\(remedy):",
            "tls: \(YAMLWriter.flowStyle(tls))",
        ]
        guard kind == .http else { return routes = [] }
        var rejection = ImportedRoute.status(503, comments: ["Keeps the site from being served without TLS."])
        let everybody = ConditionExpression.condition(.client, ["0.0.0.0/0", "::/0", "unix"].map { .exact($0) })
        rejection.match = MatchBuilder().matches(everybody)?.first ?? Match()
        // Never prompt for a password over plaintext.
        if let key = ImportSanitizer.authSettingNames.first(where: { settings[$0] != nil }) {
            rejection.settings[key] = "off"
        }
        routes.insert(rejection, at: 0)
    }

    /// The password and JWKS files that the listener uses.
    fileprivate var authFiles: [String] {
        let files = ([settings] + routes.map(\.settings)).flatMap { settings in
            ["basic_auth.users_file", "jwt.jwks_file"].compactMap { settings[$0]?.text }
        }
        return files.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// Omits error pages whose files are missing, so that the defaults apply.
    fileprivate mutating func omitErrorPages(where isMissing: (String) -> Bool, _ reportMissing: (String) -> Void) {
        var missing: [String] = []
        func omit(_ settings: inout Settings) {
            for page in settings["error_pages"]?.settings.entries ?? [] {
                guard let path = page.value.text, isMissing(path) else { continue }
                settings[["error_pages", page.key]] = nil
                reportMissing(path)
                let comment = "FILE MISSING: error_pages: {\(page.key): \(path)}"
                if !missing.contains(comment) { missing.append(comment) }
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
        case .text(let path): .text(environment.identity(of: path))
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
