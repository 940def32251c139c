import ApusConfiguration
import Base

// Imports error pages and compression.

extension HAProxyImporter {
    /// The directory of Debian's stock error pages, which are equivalent to the built-in pages of Apus.
    private static let stockErrorPageDirectory = "/etc/haproxy/errors/"

    /// The error page and compression settings in a section's lines.
    func responseSettings(_ lines: [HAProxyLine]) -> Settings {
        var settings = Settings()
        for line in lines.consume(where: { $0.keyword == "errorfile" && $0.arguments.count == 2 }) {
            let (status, path) = (line.arguments[0], line.arguments[1])
            guard !path.hasPrefix(Self.stockErrorPageDirectory) else {
                diagnostics.add(.unneeded, line.text, at: line.position, "Apus has built-in error pages")
                continue
            }
            guard let code = Int(status), 400...599 ~= code, path.hasPrefix("/"), path.hasSuffix(".http") else {
                let advice = "set error_pages to a file whose name ends in .http or .html"
                diagnostics.add(.notImported, line.text, at: line.position, advice)
                continue
            }
            settings[["error_pages", status]] = .text(path)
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

    /// The response from a backend without servers: a 503, or its `errorfile`.
    ///
    /// The file may have a different status; many configurations serve static text this way.
    func routeForBackendWithoutServers(_ section: HAProxySection) -> ImportedRoute {
        let page = section.lines.last { $0.keyword == "errorfile" && $0.arguments.first == "503" }
        if let path = page?.arguments.last, let bytes = try? environment.readFile(at: path),
            let file = String(validating: TextFileNormalizer.convertedToUTF8(of: bytes) ?? bytes, as: UTF8.self)
                .flatMap(
                    RawHTTPResponseFile.init
                ),
            let status = file.statusLine.prefixMatch(of: #/HTTP\/\d\.\d (\d+)/#).flatMap({ Int($0.output.1) }),
            status != 503
        {
            page?.receipt.consume()
            var route = ImportedRoute.responding(withStatus: status)
            for (name, value) in file.headers where !["connection", "content-length"].contains(name) {
                route.actionSettings[["respond", "headers", name]] = .text(value)
            }
            route.actionSettings["respond.body"] = .text(file.body.replacing("\r\n", with: "\n"))
            return route
        }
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
        return "\(name)=\(value); path=/"
    }
}
