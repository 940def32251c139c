import ApusConfiguration
package import HTTPWire

/// The texts of a route that have values of the request, compiled once; nil for routes without such texts.
package final class RouteTemplates: Sendable {
    package struct Written {
        /// Whether the request's values make no valid host, or path: then the request is refused.
        package var isRefused = false
        /// The request's changes in place of the route's own; the next properties likewise.
        package var requestChanges: RequestChanges?
        /// The same for what the client sees.
        package var responseChanges: HeadChanges?
        /// The answer that the route gives in the backend's place.
        package var answer: RouteAnswer?
        /// The request's ID; nil where no text of the route has it.
        package var requestID: String?

        package init() {}
    }

    /// The route as configured, for all texts without values.
    private let route: Route
    private let requestFields: FieldTemplates?
    private let responseFields: FieldTemplates?
    private let host: CompiledTemplate?
    private let path: CompiledTemplate?
    private let query: QueryRewrite?
    private let body: CompiledTemplate?
    private let headers: [CompiledTemplate?]
    /// Whether any text names a group of the path's expression.
    let hasGroups: Bool
    /// That expression; nil where there is none, or no text needs it.
    private let expression: RegularExpression?
    package let needsRequestID: Bool

    /// Compiles a route's texts; nil where none has a value, and the query stays.
    init?(_ route: Route) {
        self.route = route
        self.requestFields = FieldTemplates(route.requestHeaders)
        self.responseFields = FieldTemplates(route.responseHeaders)
        var (host, path, query) = (route.rewrite.host, route.rewrite.path, route.rewrite.query)
        var answer: Route.FixedAnswer?
        switch route.target {
        case .pool, .split, .named: break
        case .redirect(let redirect): (host, path, query) = (redirect.host, redirect.path, redirect.query)
        case .respond(let fixed): answer = fixed
        }
        let isRedirect = if case .redirect = route.target { true } else { false }
        self.host = host.flatMap { CompiledTemplate($0, for: .host) }
        self.path = path.flatMap { CompiledTemplate($0.text, for: isRedirect ? .uri : .path) }
        self.query = query.map { QueryRewrite($0) }
        self.body = answer.flatMap { CompiledTemplate($0.body, for: TemplatePlace(contentType: $0.contentType)) }
        self.headers = answer?.headers.map { CompiledTemplate($0.value, for: TemplatePlace(field: $0.name)) } ?? []
        var all = ([self.host, self.path, self.body] + self.headers).compactMap(\.self) + (self.query?.templates ?? [])
        all += [self.requestFields, self.responseFields].flatMap { $0?.templates ?? [] }
        self.hasGroups = all.contains(where: \.hasGroups)
        if self.hasGroups, case .regex(let pattern) = route.match.path {
            self.expression = try? RegularExpression.shared(pattern)
        } else {
            self.expression = nil
        }
        self.needsRequestID = all.contains(where: \.needsRequestID)
        if all.isEmpty, self.query == nil { return nil }
    }

    /// What the route does to a request.
    ///
    /// `requestID`: The request's; needed only where ``needsRequestID``.
    package func write(_ request: RequestView, requestID: String) -> Written {
        let groups = self.expression.map { expression in
            let path = ComparedText(path: request.path)
            return MatchedGroups(expression.groups(path.bytes), in: path)
        }
        let values = TemplateValues(request: request, requestID: requestID).with(groups)
        var written = Written()
        if self.needsRequestID { written.requestID = requestID }
        // Written first, since a refused request's answer has these fields, too.
        written.responseChanges = self.responseFields?.changes(values)
        written.isRefused = !self.write(values, into: &written) || request.maps?.budget.leavesHeadUnclear == true
        return written
    }

    /// Writes all but the fields of the answer; false where the values make no host or no path.
    private func write(_ values: TemplateValues, into written: inout Written) -> Bool {
        var host = self.route.rewrite.host
        var path = self.route.rewrite.path
        if case .redirect(let redirect) = self.route.target { (host, path) = (redirect.host, redirect.path) }
        if let template = self.host {
            host = template.text(values)
            guard let host, Self.isHost(host) else { return false }
        }
        var query = self.query?.query(values)
        if let template = self.path {
            let (text, own) = Self.parts(of: template.text(values))
            if let own { query = query ?? self.joined(own, values.request) }
            path = path.map { $0.with(text) }
            guard let path, path.isClear else { return false }
        }
        switch self.route.target {
        case .pool, .split, .named,
            .respond where self.route.hasOnlyFiles:
            written.requestChanges = self.requestChanges(values, host: host, path: path, query: query)
        case .redirect(var redirect):
            (redirect.host, redirect.path) = (host, path)
            if query != nil { redirect.stripsQuery = false }
            written.answer = RedirectAnswer(redirect, match: self.route.match, query: query).answer(values.request)
            return written.answer != nil
        case .respond(var fixed):
            // The answer is for requests for which there is no file.
            if self.route.files != nil {
                written.requestChanges = self.requestChanges(values, host: host, path: path, query: query)
            }
            if let body = self.body { fixed.body = body.text(values) }
            for (index, template) in self.headers.enumerated() {
                if let template { fixed.headers[index].value = template.text(values) }
            }
            written.answer = PreparedAnswer(fixed).answer
        }
        return true
    }

    /// What changes in a request for a backend or for a file; nil where the same does for all requests.
    private func requestChanges(
        _ values: TemplateValues,
        host: String?,
        path: Route.PathChange?,
        query: [UInt8]?
    ) -> RequestChanges? {
        guard self.requestFields != nil || self.host != nil || self.path != nil || query != nil else { return nil }
        return RequestChanges(
            fields: self.requestFields?.changes(values) ?? HeadChanges(self.route.requestHeaders),
            host: host,
            path: path.map { PathRewrite($0, match: self.route.match) },
            prefix: self.route.strippedPrefix,
            query: query
        )
    }

    /// A path, and the query that a map may have behind it.
    private static func parts(of text: String) -> (path: String, query: Substring?) {
        guard let mark = text.firstIndex(of: "?") else { return (text, nil) }
        return (String(text[..<mark]), text[text.index(after: mark)...])
    }

    /// A query with the client's behind it, unless the route leaves that out.
    private func joined(_ query: Substring, _ request: RequestView) -> [UInt8] {
        let sent = request.parser.request.query.slice(of: request.bytes)
        if case .redirect(let redirect) = self.route.target, redirect.stripsQuery { return Array(query.utf8) }
        return sent.isEmpty || query.isEmpty ? Array(query.utf8) + sent : Array(query.utf8) + [UInt8(ascii: "&")] + sent
    }

    /// Whether text can stand in a Host field; a redirect's has no port.
    private static func isHost(_ text: String) -> Bool {
        // An escape may hide a slash.
        !text.utf8.contains(UInt8(ascii: "%")) && Array(text.utf8).withUnsafeBytes { FieldText.isHost($0) }
    }
}

/// Changes of fields some of which have values of the request.
struct FieldTemplates: Sendable {
    private enum Line: Sendable {
        case fixed([UInt8])
        case template(name: [UInt8], CompiledTemplate)
    }

    private let fixed: HeadChanges
    private let lines: [Line]

    /// Compiles changes; nil where no field has a value of the request.
    init?(_ changes: Route.HeaderChanges) {
        var hasTemplates = false
        self.lines = (changes.set + changes.add).map { line in
            guard let template = CompiledTemplate(line.value, for: TemplatePlace(field: line.name)) else {
                return .fixed(Array("\(line.name): \(line.value)\r\n".utf8))
            }
            hasTemplates = true
            return .template(name: Array("\(line.name): ".utf8), template)
        }
        guard hasTemplates, let fixed = HeadChanges(changes) else { return nil }
        self.fixed = fixed
    }

    /// The texts that have values.
    fileprivate var templates: [CompiledTemplate] {
        self.lines.compactMap { if case .template(_, let template) = $0 { template } else { nil } }
    }

    func changes(_ values: TemplateValues) -> HeadChanges {
        var written: [UInt8] = []
        for line in self.lines {
            switch line {
            case .fixed(let bytes): written += bytes
            case .template(let name, let template):
                written += name
                template.write(values, to: &written)
                written += [0x0D, 0x0A]
            }
        }
        return HeadChanges(self.fixed, lines: written)
    }
}

extension Route.PathChange {
    /// The text that replaces a path, or a prefix of it.
    fileprivate var text: String {
        switch self {
        case .whole(let text), .prefix(let text): text
        }
    }

    /// The same change by another text, which begins with one slash.
    fileprivate func with(_ text: String) -> Self {
        var path = text.hasPrefix("/") ? text : "/" + text
        guard case .prefix = self else { return .whole(path) }
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        return .prefix(path)
    }

    /// Whether all readers take it for the same path, which leads only to where the route says.
    fileprivate var isClear: Bool {
        Array(self.text.utf8).withUnsafeBytes { RequestPath.isClear($0) }
    }
}

extension Route.FixedAnswer {
    fileprivate var contentType: String {
        self.headers.first { $0.name.lowercased() == "content-type" }?.value ?? "text/plain"
    }
}
