import ConfigurationReader

// Imports `use-fcgi-app` and its `fcgi-app` section.

extension HAProxyImporter {
    private typealias Unsupported = ImportedFastCGI.Unsupported

    /// The credentials that HAProxy withholds from scripts unless `pass-header` names them.
    private static let withheldHeaders: [(header: String, variable: String)] = [
        ("authorization", "HTTP_AUTHORIZATION"), ("proxy-authorization", "HTTP_PROXY_AUTHORIZATION"),
    ]

    /// Makes a pool speak FastCGI, or removes its backends so that its routes respond with 501.
    func readFastCGI(
        _ section: HAProxySection,
        _ servers: [HAProxyServer],
        among sections: [HAProxySection],
        _ pool: inout ImportedConfig.Pool
    ) {
        let use: HAProxyLine? = section.lastLine(withKeyword: "use-fcgi-app")
        guard let line = use ?? servers.first(where: { $0.options["proto"] == "fcgi" })?.line else { return }
        do throws(Unsupported) {
            guard let app = sections.last(where: { $0.kind == "fcgi-app" && $0.name == use?.arguments.first }),
                servers.allSatisfy({ $0.options["proto"] == "fcgi" }), pool.settings["tls"] == nil,
                pool.settings["send_proxy"] == nil
            else {
                let advice: String = "FastCGI needs an fcgi-app, and 'proto fcgi' without TLS or PROXY on every server"
                throw Unsupported(source: line.origin, advice: advice)
            }
            pool.settings["fastcgi"] = .mapping(try fastCGISettings(of: app, usedBy: line))
        } catch {
            pool.comments.append(diagnostics.add(.returns501, error.source, error.advice))
            return pool.settings["backends"] = nil
        }
        (pool.settings["keepalive"], pool.settings["timeouts.keepalive"]) = (nil, nil)
        // HAProxy sends a check's path as the script, such as php-fpm's ping page.
        if pool.settings["health_check.path"]?.text?.hasSuffix("/") == false {
            pool.settings["health_check.type"] = "fastcgi"
        }
    }

    /// Records that a proxy affects no script unless it runs scripts or may select a backend that does.
    func recordIsolatedGroups(of sections: [HAProxySection]) {
        let names: Set<String> = Set(
            sections.filter { $0.lines.contains { $0.words[0] == "use-fcgi-app" } }.map(\.name)
        )
        let byIsolation: [Bool: [HAProxySection]] = Dictionary(grouping: sections) { section in
            ["frontend", "listen", "backend"].contains(section.kind) && !names.contains(section.name)
                && !section.lines.contains { line in
                    ["use_backend", "default_backend"].contains(line.words[0])
                        && line.arguments.prefix(1).contains { names.contains($0) || $0.contains("%") }
                }
        }
        importedConfig.isolatedGroups = byIsolation.values.map {
            Set($0.flatMap { [$0.position] + $0.lines.map(\.position) })
        }
    }

    private func fastCGISettings(of app: HAProxySection, usedBy use: HAProxyLine) throws(Unsupported) -> Settings {
        guard let root = app.lastLine(withKeyword: "docroot")?.arguments.first, root.hasPrefix("/"), root != "/",
            app.lastLine(withKeyword: "index")?.arguments == ["index.php"]
        else {
            throw Unsupported(
                source: use.origin,
                advice: "only an fcgi-app with a docroot and 'index index.php' is imported"
            )
        }
        var settings: Settings = Settings()
        settings["root"] = .text(RouteMatchBuilder.withoutTrailingSlash(root))
        (settings["scripts"], settings["fallback"]) = (["/**.php"], "off")
        for (header, variable) in Self.withheldHeaders where !passes(header, in: app) {
            settings[["params", variable]] = ""
        }
        for line in app.lines {
            switch line.words[0] {
            case "docroot", "index", "acl", "log-stderr", "pass-header", "option", "no": break
            case "path-info":
                guard ImportedFastCGI.isUsualPathInfoRegex(line.arguments.first ?? "") else {
                    throw Unsupported(source: line.origin, advice: ImportedFastCGI.pathInfoAdvice)
                }
                settings["path_info"] = "true"
            case "set-param":
                guard line.arguments.count == 2, !line.arguments[1].contains("%"),
                    !["SCRIPT_FILENAME", "SCRIPT_NAME", "CONTENT_LENGTH"].contains(line.arguments[0])
                else {
                    let advice: String =
                        "fastcgi.params are constant and do not choose the script: set 'fastcgi' manually"
                    throw Unsupported(source: line.origin, advice: advice)
                }
                settings[["params", line.arguments[0]]] = .text(line.arguments[1])
            default: throw Unsupported(source: line.origin, advice: "has no known equivalent: set 'fastcgi' manually")
            }
        }
        ImportedFastCGI.reportCaveats(ofAllScriptsAt: use.origin, to: diagnostics)
        if settings["path_info"] == nil {
            diagnostics.add(.changed, use.origin, "a path after the script gets 404: set fastcgi.path_info to allow it")
        }
        diagnostics.addGeneral(
            "Scripts get SERVER_NAME without a port, REQUEST_URI as the client sent it, a REMOTE_USER only if Apus has "
                + "authenticated one, DOCUMENT_URI and no PATH_TRANSLATED. A path that names no .php script gets 404, "
                + "and a rule that protects a script also covers the paths after it. SERVER_PROTOCOL is always "
                + "HTTP/1.1, CONTENT_LENGTH is empty without a body, and there is no AUTH_TYPE."
        )
        diagnostics.addGeneral(ImportedFastCGI.headerDifferences)
        return settings
    }

    /// Whether `pass-header` gives a header to all scripts; reports the lines that have a condition.
    private func passes(_ header: String, in app: HAProxySection) -> Bool {
        let lines: [HAProxyLine] = app.lines.filter {
            $0.keyword == "pass-header" && $0.arguments.first?.lowercased() == header
        }
        guard !lines.contains(where: { $0.arguments.count == 1 }) else { return true }
        for line in lines {
            let advice: String =
                "no script gets this header: send these requests to a pool that does not empty it in fastcgi.params"
            diagnostics.add(.broken, line.origin, advice)
        }
        return false
    }
}
