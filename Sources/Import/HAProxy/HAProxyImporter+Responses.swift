import ApusConfiguration

// Imports error pages and compression.

extension HAProxyImporter {
    /// The directory of Debian's stock error pages, which are equivalent to the built-in pages of Apus.
    private static let stockErrorPageDirectory = "/etc/haproxy/errors/"

    /// The error page and compression settings in a section's lines.
    func responseSettings(_ lines: [HAProxyLine]) -> Settings {
        var settings = Settings()
        for line in lines where line.keyword == "errorfile" && line.arguments.count == 2 {
            let (status, path) = (line.arguments[0], line.arguments[1])
            guard !path.hasPrefix(Self.stockErrorPageDirectory) else {
                remarks.add(.unneeded, line.text, at: line.position, "Apus has built-in error pages")
                continue
            }
            guard let code = Int(status), 400...599 ~= code, path.hasPrefix("/"), path.hasSuffix(".http") else {
                let advice = "set error_pages to a file whose name ends in .http or .html"
                remarks.add(.notImported, line.text, at: line.position, advice)
                continue
            }
            settings[["error_pages", status]] = .text(path)
        }
        let codings = lines.last { $0.keyword == "compression algo" }?.arguments ?? []
        guard codings.contains("gzip") else { return settings }
        let types = lines.last { $0.keyword == "compression type" }?.arguments ?? []
        settings["compression"] = "true"
        if !types.allSatisfy(ResponseSettings.Compression.isCompressibleType) {
            settings["compression"] = ["types": .list(types.map { .text($0) })]
        }
        return settings
    }

    /// The response from a backend without servers: a 503, or its `errorfile`.
    ///
    /// The file may have a different status; many configurations serve static text this way.
    func noServerResponse(without section: HAProxySection) -> ImportedRoute {
        let page = section.lines.last { $0.keyword == "errorfile" && $0.arguments.first == "503" }
        if let path = page?.arguments.last, let bytes = try? environment.bytes(of: path),
            let text = String(validating: bytes, as: UTF8.self)?.replacing("\r\n", with: "\n"),
            let end = text.firstRange(of: "\n\n"),
            let status = text.prefixMatch(of: #/HTTP\/\d\.\d (\d+)/#).flatMap({ Int($0.output.1) }), status != 503
        {
            var route = ImportedRoute.status(status)
            for header in text[..<end.lowerBound].split(separator: "\n").dropFirst() {
                let parts = header.split(separator: ":", maxSplits: 1).map { $0.trimmingPrefix(while: \.isWhitespace) }
                guard parts.count == 2, !["connection", "content-length"].contains(parts[0].lowercased()) else {
                    continue
                }
                route.target[["respond", "headers", parts[0].lowercased()]] = .text(String(parts[1]))
            }
            route.target["respond.body"] = .text(String(text[end.upperBound...]))
            return route
        }
        var route = ImportedRoute.status(503)
        route.settings["error_pages"] = responseSettings(section.nonInheritedLines ?? [])["error_pages"]
        return route
    }

    /// The persistence cookie of a single-server backend, if an ACL tests its value; otherwise nil.
    func staticCookie(of section: HAProxySection) -> String? {
        guard let line = section.lastLine("cookie"), line.arguments.contains("insert"), let name = line.arguments.first,
            cookieACLText.contains("(\(name))") || cookieACLText.contains("\(name)=")
        else { return nil }
        let servers = section.allLines("server").map { HAProxyServer($0, common: section.allLines("default-server")) }
        guard servers.count == 1, let value = servers[0].options["cookie"] else {
            let advice = "the cookie contains no server name, so ACLs on it never match: set sticky.app_cookie"
            remarks.add(.changed, line.text, at: line.position, advice)
            return nil
        }
        return "\(name)=\(value); path=/"
    }
}
