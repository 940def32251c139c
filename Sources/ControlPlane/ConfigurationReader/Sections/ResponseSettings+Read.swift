import ApusConfiguration

extension ResponseSettings {
    /// The response settings keys of listeners and routes.
    package static let configurationKeys: [String] = RouteKeys.responses.map(\.name)
    static let errorStatuses: ClosedRange<Int> = 400...599

    static func read(_ section: ConfigurationSection) -> Self {
        Self(
            errorPages: section.read("error_pages", default: [], ErrorPage.read),
            interceptedStatuses: section.statuses("intercept_errors", limit: 200),
            compression: section.readOptional("compression", Compression.read),
            cache: section.readOptional("cache", CacheSettings.read),
            reverseRewrite: section.readOptional("rewrite_back", ReverseRewrite.read),
            rules: section.readOptional("response_rules", ResponseRule.read)
        )
    }
}

extension ResponseSettings.ErrorPage {
    /// The maximum number of `error_pages` entries: enough for each status from 400 to 599, plus `4xx` and `5xx`.
    private static let maxErrorPageEntries = 202

    /// Parses `error_pages`; of the entries that cover a status, the narrowest comes first.
    static func read(_ field: ConfigurationValue) -> [Self]? {
        let pages = field.namedEntries("statuses and files", limit: maxErrorPageEntries).flatMap { entry -> [Self] in
            guard let statuses = entry.statuses(in: ResponseSettings.errorStatuses) else { return [] }
            var seen: Set<Format> = []
            return entry.field.list(of: "files", limit: Format.allCases.count).compactMap { file in
                if case .mapping = file.value {
                    guard let inline = Inline.read(file) else { return nil }
                    let format: Format = Format(contentType: inline.contentType)
                    if !seen.insert(format).inserted {
                        file.reportError("is the second \(format.rawValue) page for this status; keep one")
                    }
                    return Self(statuses: statuses, format: format, inline: inline)
                }
                guard let path = file.absolutePath(of: "a file", allowsRolloutFile: true),
                    let format = format(ofFile: path, reportingErrorsAt: file)
                else {
                    return nil
                }
                if !seen.insert(format).inserted {
                    file.reportError("is the second .\(format.rawValue) file for this status; keep one")
                }
                file.report.deferCheck(file: .errorPage(path), at: file)
                return Self(statuses: statuses, format: format, filePath: path)
            }
        }
        return pages.sorted { $0.statuses.count < $1.statuses.count }
    }

    private static func format(ofFile path: String, reportingErrorsAt field: ConfigurationValue) -> Format? {
        let ending = path.lowercased().split(separator: ".").last.map(String.init) ?? ""
        if let format = ending == "htm" ? .html : Format(rawValue: ending) { return format }
        field.reportError(
            "unknown error page format; rename the file so that it ends in .html, .json, .txt or .http"
        )
        return nil
    }
}

extension ResponseSettings.ErrorPage.Inline {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, RouteKeys.errorPage) else { return nil }
        let type: String = section.read("type", default: "text/html; charset=utf-8") { field in
            field.text(expecting: "a media type such as application/json") { text in
                let words = text.prefix { $0 != ";" }.split(separator: "/", omittingEmptySubsequences: false)
                return words.count == 2 && words.allSatisfy { NameSyntax.isHTTPToken(String($0)) }
                    && text.utf8.count <= 256 && text.utf8.allSatisfy { (0x20...0x7E).contains($0) }
            }
        }
        guard let body = section.requiredField("body", hintIfMissing: "the text of the page"),
            let text = Route.DirectResponse.readBody(body)
        else { return nil }
        body.checkMapReferences(in: Template(text))
        return Self(body: text, contentType: type)
    }
}

extension ResponseSettings.Compression {
    /// The maximum number of media types that the compression settings may list.
    private static let maxMediaTypes = 256

    static func read(_ field: ConfigurationValue) -> Self? {
        var compression = Self()
        if let isOn = field.value.boolValue {
            compression.isEnabled = isOn
            return compression
        }
        guard let section = ConfigurationSection(field, RouteKeys.compression) else { return nil }
        if let list = section.field("encodings") {
            let names = Encoding.allCases.map(\.rawValue)
            compression.encodings = list.list(of: "encodings", limit: names.count).compactMap { name in
                name.keyword(oneOf: names).flatMap(Encoding.init)
            }
        }
        if let list = section.field("types") {
            compression.mediaTypes = list.list(of: "media types such as text/*", limit: maxMediaTypes).compactMap(
                readMediaType
            )
        }
        compression.minResponseBytes = section.size("min_size") ?? compression.minResponseBytes
        compression.level = section.integer("level") ?? compression.level
        return compression
    }

    private static func readMediaType(_ field: ConfigurationValue) -> String? {
        let expected = "a media type such as application/json or text/*"
        guard let text = field.text(expecting: expected) else { return nil }
        let parts = text.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard parts.count == 2, parts.allSatisfy(NameSyntax.isHTTPToken),
            text.filter({ $0 == "*" }).count <= 1 || text == "*/*"
        else {
            field.reportExpected(expected, remedy: "leave charset and other parameters out")
            return nil
        }
        return text == "*/*" ? "*" : text.lowercased()
    }
}

extension ResponseSettings.ReverseRewrite {
    private static let maxReplacements = 64

    static func read(_ field: ConfigurationValue) -> Self? {
        if let isOn = field.value.boolValue { return Self(scope: isOn ? .all : .nothing) }
        guard let section = ConfigurationSection(field, RouteKeys.rewriteBack) else { return nil }
        var back = Self()
        back.locations = section.read("locations", default: [], readReplacements)
        back.cookiePaths = section.read("cookie_paths", default: [], readReplacements)
        back.cookieDomains = section.read("cookie_domains", default: [], readReplacements)
        return back
    }

    private static func readReplacements(_ field: ConfigurationValue) -> [ResponseSettings.Replacement]? {
        let entries = field.namedEntries("backend values and their replacements", limit: maxReplacements)
        return entries.compactMap { entry in
            guard let text = entry.field.text(expecting: "a replacement") else { return nil }
            guard !entry.name.isEmpty, NameSyntax.isVisibleASCII(entry.name),
                text.isEmpty || NameSyntax.isVisibleASCII(text),
                !(entry.name + text).contains(";")
            else {
                entry.field.reportError(
                    "the value and its replacement must be visible ASCII without spaces or semicolons; encode the rest"
                )
                return nil
            }
            entry.field.warnAboutLiteralVariables()
            return ResponseSettings.Replacement(from: entry.name, to: text)
        }
    }
}

extension Route {
    /// Parses the route's response settings, and reports those that have no effect with its target.
    mutating func readResponseSettings(_ section: ConfigurationSection) {
        self.responseSettings = ResponseSettings.read(section)
        guard let own = localResponseSettingName else { return }
        let useful =
            ["response_rules"] + (onlyRedirects ? [] : ["error_pages"])
            + (self.staticFiles == nil ? [] : ["compression"])
        for key in ResponseSettings.configurationKeys where !useful.contains(key) {
            section.field(key)?.reportError("has no effect with \(own), which uses no backend; remove it")
        }
    }
}
