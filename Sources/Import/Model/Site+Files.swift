import ApusConfiguration

// Certificates that are not on this host: without them the configuration could not be used.

extension Site {
    /// Leaves out settings whose files do not exist, and writes a comment in their place.
    mutating func leaveOutMissingFiles(_ surroundings: any Surroundings, _ remarks: Remarks, of place: Place) {
        for index in listeners.indices {
            for key in ["certificates", "client_certificates"] {
                guard let value = listeners[index].settings["tls.\(key)"] else { continue }
                listeners[index].settings["tls.\(key)"] = value.withAbsolutePaths(surroundings)
            }
        }
        func isThere(_ path: String?) -> Bool {
            guard let path else { return true }
            do throws(UnreadableFile) {
                _ = try surroundings.bytes(of: path)
                return true
            } catch {
                // A file that is there but cannot be read now may be readable for the node later.
                if case .failure(let reason) = error { return !reason.contains("No such file") }
                return true
            }
        }
        func tell(_ path: String, _ advice: String) {
            remarks.add(.absent, path, at: place, advice)
        }
        for index in listeners.indices {
            guard let tls = listeners[index].settings["tls"] else { continue }
            let certificates = (tls.settings["certificates"]?.elements ?? []).filter { certificate in
                isThere(certificate.text ?? certificate.settings["certificate"]?.text)
                    && isThere(certificate.settings["key"]?.text)
            }
            let authority = tls.settings["client_certificates.ca"]?.text
            if !certificates.isEmpty, isThere(authority), isThere(tls.settings["client_certificates.crl"]?.text) {
                for path in tls.settings["certificates"]?.texts ?? [] where !isThere(path) {
                    tell(path, "clients of its names get another certificate of \(listeners[index].name)")
                }
                listeners[index].settings["tls.certificates"] = .list(certificates)
                continue
            }
            for path in Setting.mapping(tls.settings).texts where path.hasPrefix("/") && !isThere(path) {
                tell(path, "clients of \(listeners[index].name) speak no TLS until it is there")
            }
            listeners[index].settings["tls"] = nil
            listeners[index].comments += [
                "CERTIFICATE MISSING: clients speak no TLS here until it is on this host and this line is a key:",
                "tls: \(Writer.flow(tls))",
            ]
            // Clients that had to show a certificate can no longer do so, and are refused.
            if authority != nil { listeners[index].routes = listeners[index].kind == .http ? [.status(403)] : [] }
        }
        for index in listeners.indices {
            listeners[index].leaveOutPages(where: { !isThere($0) }) { tell($0, "clients get the usual page") }
        }
        for path in listeners.flatMap(\.guardingFiles) where !isThere(path) {
            tell(path, "nobody gets in until it is there")
        }
        // A listener that passes connections on cannot answer: it is left out.
        for listener in listeners where listener.kind != .http && listener.routes.isEmpty {
            comments += ["\(listener.name) on \(listener.address) is left out:"] + listener.comments
        }
        for index in pools.indices {
            for (key, other) in [("tls.ca", "tls.ca"), ("tls.certificate", "tls.key"), ("tls.key", "tls.certificate")] {
                guard let path = pools[index].settings[key]?.text, !isThere(path) else { continue }
                (pools[index].settings[key], pools[index].settings[other]) = (nil, nil)
                tell(path, "pool \(pools[index].name) goes without it")
                pools[index].comments.append("FILE MISSING: \(key): \(path)")
                if pools[index].settings["tls"] == nil { pools[index].settings["tls.verify"] = "true" }
            }
        }
    }
}

extension Site.Listener {
    /// Files by which clients prove who they are.
    fileprivate var guardingFiles: [String] {
        let files = routes.flatMap { route in
            ["basic_auth.users_file", "jwt.jwks_file"].compactMap { route.settings[$0]?.text }
        }
        return files.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// Leaves out pages for errors whose files are missing; clients get the usual ones.
    fileprivate mutating func leaveOutPages(where isMissing: (String) -> Bool, _ tell: (String) -> Void) {
        var missing: [String] = []
        func leaveOut(_ settings: inout Settings) {
            for page in settings["error_pages"]?.settings.entries ?? [] {
                guard let path = page.value.text, isMissing(path) else { continue }
                settings[["error_pages", page.key]] = nil
                tell(path)
                let comment = "FILE MISSING: error_pages: {\(page.key): \(path)}"
                if !missing.contains(comment) { missing.append(comment) }
            }
        }
        leaveOut(&self.settings)
        for index in self.routes.indices { leaveOut(&self.routes[index].settings) }
        self.comments += missing
    }
}

extension Setting {
    /// The value with absolute paths in place of relative ones.
    fileprivate func withAbsolutePaths(_ surroundings: any Surroundings) -> Setting {
        switch self {
        case .text(let path) where path.hasPrefix("/") || !path.contains("."): self
        case .text(let path): .text(surroundings.identity(of: path))
        case .list(let elements): .list(elements.map { $0.withAbsolutePaths(surroundings) })
        case .mapping(let settings):
            .mapping(
                Settings(
                    entries: settings.entries.map {
                        .init(key: $0.key, value: $0.value.withAbsolutePaths(surroundings))
                    }
                )
            )
        }
    }
}
