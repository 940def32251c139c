import ApusConfiguration
import Base
import ConfigurationReader

// Imports error pages and compression.

extension HAProxyImporter {
    /// The directory of Debian's stock error pages, which are equivalent to the built-in pages of Apus.
    private static let stockErrorPageDirectory = "/etc/haproxy/errors/"

    /// The error page and compression settings in a section's lines.
    func responseSettings(_ lines: [HAProxyLine]) -> Settings {
        var settings = Settings()
        for (status, line) in errorLines(in: lines) where !line.keyword.hasPrefix("errorloc") {
            settings[["error_pages", "\(status)"]] = errorPagePath(of: line, status: status).map { .text($0) }
        }
        let codings = lines.last { $0.keyword == "compression algo" }?.arguments ?? []
        guard codings.contains("gzip") else { return settings }
        let types =
            lines.consume { $0.words[0] == "compression" }.last { $0.keyword == "compression type" }?.arguments ?? []
        settings["compression"] = "true"
        if !types.allSatisfy(ResponseSettings.Compression.isCompressibleType) {
            settings["compression"] = ["types": .list(types.map { .text($0) })]
        }
        return settings
    }

    /// The last line that defines the response for each error status, including those that `errorfiles` refers to.
    private func errorLines(in lines: [HAProxyLine]) -> [(key: Int, value: HAProxyLine)] {
        var linesByStatus: [Int: HAProxyLine] = [:]
        for line in lines where line.keyword.hasPrefix("error") || line.keyword == "http-error" {
            let statuses: [Int] = line.arguments.compactMap(Int.init)
            if line.keyword == "errorfiles", let group = errorGroupsByName[line.arguments.first ?? ""] {
                linesByStatus.merge(
                    errorLines(in: group).filter { statuses.isEmpty || statuses.contains($0.key) }.map {
                        ($0.key, $0.value)
                    }
                ) { $1 }
            } else if let status = statuses.first, 400...599 ~= status, line.errorTarget != nil {
                linesByStatus[status] = line
            } else {
                continue
            }
            line.receipt.consume()
        }
        return linesByStatus.sorted { $0.key < $1.key }
    }

    /// The file for `error_pages`, or nil if it is a stock page or unsupported.
    private func errorPagePath(of line: HAProxyLine, status: Int) -> String? {
        let path: String = resolvePath(line.errorTarget ?? "")
        let response: ImportedRoute? = response(inErrorFile: path)
        let isInStockDirectory: Bool = path == "\(Self.stockErrorPageDirectory)\(status).http"
        if isInStockDirectory, !fileExists(path) {
            diagnostics.add(
                .changed,
                line.text,
                at: line.position,
                "assumed to be a stock page: if it was edited, copy it here and import again"
            )
        } else if isInStockDirectory, response?.isStockErrorPage(for: status) == true {
            diagnostics.add(.unneeded, line.text, at: line.position, "Apus has built-in error pages")
        } else if (line.words.contains("file") ? [".html", ".json", ".txt"] : [".http"]).contains(where: path.hasSuffix)
        {
            diagnostics.reportErrorPage(try? environment.readFile(at: path), of: line.origin)
            return path
        } else {
            diagnostics.add(
                .notImported,
                line.text,
                at: line.position,
                "set error_pages to a file whose name ends in .http, or in .html if it has no headers"
            )
        }
        return nil
    }

    /// The complete response in an error file, or nil if the file is unreadable or invalid.
    func response(inErrorFile path: String) -> ImportedRoute? {
        guard let bytes = try? environment.readFile(at: resolvePath(path)),
            let text = TextFile.decode(bytes),
            let file = RawHTTPResponseFile(text),
            let status = file.statusLine.split(separator: " ").dropFirst().first.flatMap({ Int($0) })
        else { return nil }
        var route: ImportedRoute = .responding(withStatus: status)
        for (name, value) in file.headers where !["connection", "content-length"].contains(name) {
            route.actionSettings.append([.text(value)], to: ["respond", "headers", name])
        }
        route.actionSettings["respond.body"] = .text(file.body.replacing("\r\n", with: "\n"))
        return route
    }

    /// Gives errors the status and headers of their `errorfile` or `errorloc`, since `error_pages` sets only the body.
    func applyingErrorHeads(in lines: [HAProxyLine], to steps: [RoutingTreeNode]) -> [RoutingTreeNode] {
        errorLines(in: lines).reduce(steps) { steps, error in
            let (status, line): (Int, HAProxyLine) = error
            var head: ImportedRoute? = .responding(withStatus: line.keyword == "errorloc303" ? 303 : 302)
            head?.actionSettings["respond.headers.location"] = line.errorTarget.map { .text($0) }
            if !line.keyword.hasPrefix("errorloc") { head = line.errorTarget.flatMap(response(inErrorFile:)) }
            return steps.map {
                $0.changingRoutes { route in
                    let isError: Bool =
                        route.fixedStatus == status && route.actionSettings["respond.body"] == nil
                    if isError, let rule = route.origin?.directive, rule.hasPrefix("http-request return"),
                        !rule.contains("default-errorfiles")
                    {
                        // A response with a content type gets no error page.
                        let key: String = "respond.headers.content-type"
                        return route.actionSettings[key] = route.actionSettings[key] ?? "text/plain"
                    }
                    if status == 503, route.isProxied,
                        head?.isStockErrorPage(for: 503) == false || line.words.contains("file")
                    {
                        let advice: String = "a failed backend connection gets 502 or 504: define this page for those"
                        diagnostics.add(.changed, line.text, at: line.position, advice)
                    }
                    guard isError || route.isProxied, route.customErrorStatuses.insert(status).inserted, let head else {
                        return
                    }
                    route.settings.changeError(
                        status,
                        to: head.fixedStatus ?? status,
                        headers: head.customErrorHeaders,
                        skipsBackends: !isError
                    )
                }
            }
        }
    }

    /// The response from a backend without servers: a 503, or its `errorfile`.
    ///
    /// The file may have a different status; many configurations serve static text this way.
    func routeForBackendWithoutServers(_ section: HAProxySection) -> ImportedRoute {
        let page: HAProxyLine? = errorLines(in: section.lines).first { $0.key == 503 }?.value
        if let route = page?.errorTarget.flatMap(response(inErrorFile:)), route.fixedStatus != 503 { return route }
        var route = ImportedRoute.responding(withStatus: 503)
        route.settings["error_pages"] = responseSettings(section.nonInheritedLines ?? [])["error_pages"]
        return route
    }

    /// Returns a constant Set-Cookie value that reproduces the sticky cookie of an HAProxy backend with one server.
    ///
    /// ACLs that test the cookie need HAProxy's exact value. Returns nil if no ACL tests it.
    func singleServerPersistenceCookie(of section: HAProxySection) -> String? {
        guard let line = section.lastLine(withKeyword: "cookie"), line.arguments.contains("insert"),
            let name = line.arguments.first,
            textOfLinesTestingCookies.contains("(\(name))") || textOfLinesTestingCookies.contains("\(name)=")
        else { return nil }
        let servers = section.allLines(withKeyword: "server").map {
            HAProxyServer($0, common: section.allLines(withKeyword: "default-server"))
        }
        guard servers.count == 1, let value = servers[0].options["cookie"] else {
            let advice = "the Apus cookie contains no server name, so ACLs on it never match: set sticky.app_cookie"
            diagnostics.add(.changed, line.text, at: line.position, advice)
            return nil
        }
        return (["\(name)=\(value)", "path=/"] + line.cookieAttributes).joined(separator: "; ")
    }
}

extension HAProxyLine {
    /// The file or URL of a line that defines an error response.
    fileprivate var errorTarget: String? {
        if keyword == "http-error" { return word(after: "errorfile") ?? word(after: "file") }
        return keyword == "errorfile" || keyword.hasPrefix("errorloc") ? arguments.dropFirst().first : nil
    }
}

extension ImportedRoute {
    /// The headers of the fixed response that an error page does not already have.
    fileprivate var customErrorHeaders: Settings {
        let all: [Settings.Entry] = actionSettings["respond.headers"]?.settings.entries ?? []
        return Settings(
            entries: all.filter { $0.key != "content-type" && ($0.key, $0.value) != ("cache-control", "no-cache") }
        )
    }

    fileprivate func isStockErrorPage(for status: Int) -> Bool {
        let endings: [String] = [
            "invalid request.", "administrative rules.", " in time.", "error occurred.", "incomplete response.",
            "handle this request.",
        ]
        let lines: [Substring] = actionSettings["respond.body"]?.text?.split(separator: "\n") ?? []
        return fixedStatus == status && customErrorHeaders.isEmpty && lines.count == 3
            && lines[0].hasPrefix("<html><body><h1>\(status) ") && lines[2] == "</body></html>"
            && lines[1].count < 56 && endings.contains(where: lines[1].hasSuffix)
    }
}
