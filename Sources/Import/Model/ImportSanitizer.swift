import ApusConfiguration

/// Removes settings that Apus would reject, so that the imported configuration loads.
///
/// Other proxies accept values that Apus does not, such as unusual names and larger numbers.
struct ImportSanitizer {
    let environment: any ConfigurationEnvironment
    let checkRegex: (String) -> String?
    let remarks: RemarkCollector
    /// The first input file, cited in remarks whose directive is unknown.
    let firstInputFile: String
    private static let maxPasses = 8

    /// Removes invalid settings and returns the remaining errors.
    func sanitize(_ site: inout ImportedConfig) -> [String] {
        for _ in 0..<Self.maxPasses {
            let errors = validationErrors(in: site)
            // Go in reverse, so that removing a list element does not shift the indices in the remaining errors.
            for error in errors.reversed() { removeInvalid(error, from: &site) }
            if errors.isEmpty { return [] }
            site.completeAndHoistSettings(remarks)
        }
        return validationErrors(in: site).map(\.description)
    }

    private func validationErrors(in site: ImportedConfig) -> [ConfigurationError] {
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(
                yaml: YAMLWriter.render(of: site),
                file: "",
                environment: environment,
                checkRegex: checkRegex
            )
            return []
        } catch {
            return error.errors
        }
    }

    private func comment(_ error: ConfigurationError) -> String {
        remarks.add(.notImported, error.path, at: FilePosition(file: firstInputFile, line: 1), error.message)
    }

    private func removeInvalid(_ error: ConfigurationError, from site: inout ImportedConfig) {
        for index in site.listeners.indices {
            let path = "listeners.\(site.listeners[index].name)"
            guard let rest = Self.relativePath(of: error.path, below: path) else { continue }
            // A listener needs a unique address, so drop this one.
            guard rest == "address" else { return removeInvalid(error, rest, from: &site.listeners[index]) }
            site.comments.append(comment(error))
            site.listeners.remove(at: index)
            return
        }
        for index in site.pools.indices {
            guard let rest = Self.relativePath(of: error.path, below: "pools.\(site.pools[index].name)") else {
                continue
            }
            site.pools[index].comments.append(comment(error))
            return removeInvalid(rest, from: &site.pools[index].settings)
        }
        site.comments.append(comment(error))
        removeInvalid(error.path, from: &site.settings)
    }

    private func removeInvalid(
        _ error: ConfigurationError,
        _ rest: String,
        from listener: inout ImportedConfig.Listener
    ) {
        guard rest.hasPrefix("routes["), let end = rest.firstIndex(of: "]"),
            let index = Int(rest[rest.index(rest.startIndex, offsetBy: 7)..<end]),
            listener.routes.indices.contains(index)
        else {
            listener.comments.append(comment(error))
            if rest.hasPrefix("tls.client_certificates")
                || rest == "tls" && listener.settings["tls.client_certificates"] != nil
            {
                listener.routes = listener.kind == .http ? [.status(403)] : []
            }
            let tls = listener.settings["tls"]
            removeInvalid(rest, from: &listener.settings)
            if let tls, listener.settings["tls.certificates"]?.elements.isEmpty ?? true {
                remarks.add(
                    .denied,
                    error.path,
                    at: FilePosition(file: firstInputFile, line: 1),
                    listener.disabledMessage
                )
                listener.disable(without: tls)
            }
            // A listener that loses its authentication denies all requests.
            let lostAuth = Self.authSettingNames.contains { rest.hasPrefix($0) && listener.settings[$0] == nil }
            if lostAuth { listener.routes = [.status(403)] }
            return
        }
        let key = String(rest[rest.index(after: end)...].drop { $0 == "." })
        guard listener.kind == .http else { return removeInvalid(error, key, ofStreamRoute: index, &listener) }
        if key.hasPrefix("match") { return removeInvalid(error, key, ofRoute: index, &listener.routes) }
        var route = listener.routes[index]
        let comment =
            route.origin.map { remarks.add(.notImported, $0.directive, at: $0.position, "\(key): \(error.message)") }
            ?? self.comment(error)
        if key.isEmpty {
            // A deny route keeps denying without its condition. Any other route is dropped, because only the operator
            // knows where its requests should go.
            guard route.deniesRequests, !route.match.matchesAllRequests else {
                listener.routes.remove(at: index)
                listener.comments.append(comment)
                return
            }
            route.match.remove(key)
        } else if ["pool", "pools", "redirect", "respond", "files"].contains(where: key.hasPrefix) {
            route.target = ImportedRoute.status(501).target
            route.settings = Settings()
        } else {
            // A route that loses its authentication denies all requests.
            if Self.authSettingNames.contains(where: key.hasPrefix) { route.target = ImportedRoute.status(403).target }
            removeInvalid(key, from: &route.settings)
        }
        route.comments.append(comment)
        listener.routes[index] = route
    }

    /// Removes an invalid condition from an HTTP route without letting its requests fall through.
    private func removeInvalid(
        _ error: ConfigurationError,
        _ key: String,
        ofRoute index: Int,
        _ routes: inout [ImportedRoute]
    ) {
        var route = routes[index]
        let origin = route.origin ?? .init(directive: error.path, position: FilePosition(file: firstInputFile, line: 1))
        func report(_ kind: ImportRemark.Kind) -> String {
            remarks.add(kind, origin.directive, at: origin.position, "\(key): \(error.message)")
        }
        let host = key.wholeMatch(of: #/match\.host\[(\d+)\]/#).flatMap { Int($0.output.1) }
        if let host, route.match.hosts.count > 1, route.match.hosts.indices.contains(host) {
            // No client requests an invalid hostname, so keep the route for the other hosts.
            route.match.hosts.remove(at: host)
            route.comments.append(report(.notImported))
        } else if key.hasPrefix("match.host"), !route.deniesRequests || route.target["respond.status"] == "404" {
            _ = report(.notImported)
            routes.remove(at: index)
            return
        } else {
            route.match.remove(key)
            route.comments.append(
                report(route.deniesRequests && route.target["respond.status"] != "501" ? .denied : .returns501)
            )
            if !route.deniesRequests { (route.target, route.settings) = (ImportedRoute.status(501).target, Settings()) }
        }
        routes[index] = route
    }

    /// Removes a TCP or UDP route and all later routes, which would otherwise receive its traffic.
    private func removeInvalid(
        _ error: ConfigurationError,
        _ key: String,
        ofStreamRoute index: Int,
        _ listener: inout ImportedConfig.Listener
    ) {
        let origin =
            listener.routes[index].origin
            ?? .init(directive: error.path, position: FilePosition(file: firstInputFile, line: 1))
        let problem = "\(key): \(error.message)"
        let name = key.wholeMatch(of: #/match\.sni\[(\d+)\]/#).flatMap { Int($0.output.1) }
        let names = listener.routes[index].match.serverNames
        if let name, names.count > 1, names.indices.contains(name) {
            // No client requests an invalid hostname, so keep the route for the other hosts.
            listener.routes[index].match.serverNames.remove(at: name)
            listener.routes[index].comments.append(
                remarks.add(.notImported, origin.directive, at: origin.position, problem)
            )
        } else if key.hasPrefix("match.sni") {
            listener.routes.remove(at: index)
            listener.comments.append(remarks.add(.notImported, origin.directive, at: origin.position, problem))
        } else {
            listener.routes.removeSubrange(index...)
            let advice = "\(problem); the later routes of this listener are also omitted"
            listener.comments.append(remarks.add(.returns501, origin.directive, at: origin.position, advice))
        }
    }

    /// The keys that configure authentication.
    static let authSettingNames = ["basic_auth", "forward_auth", "jwt"]

    private static func relativePath(of path: String, below start: String) -> String? {
        guard path.hasPrefix(start) else { return nil }
        let rest = path.dropFirst(start.count)
        return rest.isEmpty ? "" : rest.first == "." ? String(rest.dropFirst()) : nil
    }

    /// Removes the setting at a key path, or its nearest ancestor if that setting does not exist.
    private func removeInvalid(_ path: String, from settings: inout Settings) {
        var keys = path.split(separator: ".").map(String.init)
        while let last = keys.last {
            let name = String(last.prefix { $0 != "[" })
            let above = keys.dropLast() + [name]
            if let value = settings[Array(above)] {
                let index = Int(last.dropFirst(name.count + 1).prefix { $0.isNumber })
                if let index, case .list(var elements) = value, elements.indices.contains(index) {
                    elements.remove(at: index)
                    settings[Array(above)] = elements.isEmpty ? nil : .list(elements)
                } else {
                    settings[Array(above)] = nil
                }
                return
            }
            keys.removeLast()
        }
    }
}

extension Match {
    /// Removes the condition at a key path such as `match.host[0]`.
    fileprivate mutating func remove(_ path: String) {
        let keys = path.split(separator: ".").map { $0.prefix { $0 != "[" } }
        switch keys.dropFirst().first {
        case "host": hosts = []
        case "path", "path_prefix", "path_regex": self.path = .any
        case "methods": methods = []
        case "client": client = nil
        case "headers", "cookies", "query", "maps": values.removeAll { $0.key == String(keys[1]) }
        default: self = Self()
        }
    }
}
