import ApusConfiguration
package import HTTPWire

/// The compiled templates of a route whose settings use request variables.
package final class RouteInterpolationTemplates: Sendable {
    package struct Expansion {
        /// Whether the request must be rejected because its expanded host or path is invalid or too costly.
        package var isRejected = false
        /// The expanded request changes, which replace the route's static ones.
        package var requestChanges: UpstreamRequestChanges?
        /// The expanded response header edits, which replace the route's static ones.
        package var responseChanges: HeaderEdits?
        /// The response, if the route generates one itself.
        package var response: RouteGeneratedResponse?
        /// The request ID, if any template uses it.
        package var requestID: String?

        package init() {}
    }

    /// The configured route, which supplies the settings without variables.
    private let route: Route
    private let requestHeaders: HeaderTemplates?
    /// The request header edits, if they have no variables.
    private let fixedRequestEdits: HeaderEdits?
    private let strippedPrefix: String
    private let responseHeaders: HeaderTemplates?
    private let hostTemplate: CompiledTemplate?
    private let pathTemplate: CompiledTemplate?
    private let queryRewrite: QueryRewrite?
    private let responseBodyTemplate: CompiledTemplate?
    private let directResponseHeaderTemplates: [CompiledTemplate?]
    /// The rewrite templates for the file lookup, if the route serves files and its other templates build a redirect.
    private let fileLookupTemplates: RouteInterpolationTemplates?
    private static let requestIDHeader = RequestHeaderLookup("x-request-id")
    /// Whether any template uses a capture group of the path regex.
    let usesCaptures: Bool
    /// The path regex, if a template needs its captures.
    private let pathRegex: RegularExpression?
    package let needsRequestID: Bool

    /// Compiles a route's templates; nil if it has no variables, no query rewrite and no path rewrite to check.
    init?(_ route: Route) {
        self.route = route
        self.requestHeaders = HeaderTemplates(route.requestHeaders)
        self.responseHeaders = HeaderTemplates(route.responseHeaders)
        var (host, path, query) = (route.rewrite.host, route.rewrite.path, route.rewrite.query)
        var response: Route.DirectResponse?
        switch route.target {
        case .pool, .split, .named: break
        case .redirect(let redirect): (host, path, query) = (redirect.host, redirect.path, redirect.query)
        case .respond(let fixed): response = fixed
        }
        let isRedirect = if case .redirect = route.target { true } else { false }
        self.fileLookupTemplates = isRedirect ? route.fileLookupRoute.flatMap { RouteInterpolationTemplates($0) } : nil
        self.hostTemplate = host.flatMap { CompiledTemplate($0, for: .host) }
        self.pathTemplate = path.flatMap { CompiledTemplate($0.replacementText, for: isRedirect ? .uri : .path) }
        self.queryRewrite = query.map { QueryRewrite($0) }
        self.responseBodyTemplate = response.flatMap {
            CompiledTemplate($0.body, for: TemplateEscapingContext(contentType: $0.contentType))
        }
        self.directResponseHeaderTemplates =
            response?.headers.map { CompiledTemplate($0.value, for: TemplateEscapingContext(header: $0.name)) } ?? []
        var all =
            ([self.hostTemplate, self.pathTemplate, self.responseBodyTemplate] + self.directResponseHeaderTemplates)
            .compactMap(
                \.self
            ) + (self.queryRewrite?.templates ?? [])
        all += [self.requestHeaders, self.responseHeaders].flatMap { $0?.templates ?? [] }
        self.usesCaptures = all.contains(where: \.usesCaptures) || self.fileLookupTemplates?.usesCaptures == true
        if self.usesCaptures, case .regex(let pattern) = route.match.path {
            self.pathRegex = try? RegularExpression.cached(pattern)
        } else {
            self.pathRegex = nil
        }
        self.needsRequestID = all.contains(where: \.needsRequestID) || self.fileLookupTemplates?.needsRequestID == true
        let needsPathCheck: Bool = if case .start = path { true } else { false }
        if !needsPathCheck, all.isEmpty, self.queryRewrite == nil, self.fileLookupTemplates == nil { return nil }
        self.fixedRequestEdits = self.requestHeaders == nil ? HeaderEdits(route.requestHeaders) : nil
        self.strippedPrefix = route.strippedPrefix
    }

    /// Expands the templates for a request.
    ///
    /// `requestID` is used only if ``needsRequestID`` is true.
    package func expand(_ request: RequestView, requestID: String, budget: RuleMatchingCPUBudget) -> Expansion {
        var isAborted: Bool = false
        let groups = self.pathRegex.map { regex in
            let path = DecodedTextWithRawOffsets(path: request.path)
            let ranges: [Range<Int>]? = regex.captureRanges(path.normalizedBytes, within: budget)
            isAborted = ranges == nil
            return RegexCaptures(ranges ?? [], in: path)
        }
        var requestID = requestID
        if self.route.keepsClientRequestID {
            Self.requestIDHeader.withFirstValue(in: request) { value in
                if let value, !value.isEmpty { requestID = String(decoding: value, as: UTF8.self) }
            }
        }
        let values = TemplateVariableResolver(request: request, requestID: requestID).withCaptures(groups)
        var expansion = Expansion()
        if self.needsRequestID { expansion.requestID = requestID }
        // Expand the response header templates first, because a rejected request's response also gets those headers.
        expansion.responseChanges = self.responseHeaders?.expandedEdits(using: values)
        expansion.isRejected =
            !self.expandTemplates(using: values, into: &expansion) || isAborted
            || request.mapEvaluator?.budget.isRouteMatchAborted == true
        return expansion
    }

    /// Expands all of the route's templates except those for response headers.
    ///
    /// Returns false if the resulting host or path is invalid.
    private func expandTemplates(using resolver: TemplateVariableResolver, into expansion: inout Expansion) -> Bool {
        var host = self.route.rewrite.host
        var path = self.route.rewrite.path
        if case .redirect(let redirect) = self.route.target { (host, path) = (redirect.host, redirect.path) }
        if let template = self.hostTemplate {
            host = template.render(using: resolver)
            guard let host, Self.isValidHost(host) else { return false }
        }
        var query = self.queryRewrite?.rewrittenQuery(using: resolver)
        if let template = self.pathTemplate {
            let (text, pathQuery) = Self.splitQuery(of: template.render(using: resolver))
            if let pathQuery { query = query ?? self.appendingClientQuery(to: pathQuery, from: resolver.request) }
            path = path.map { $0.withReplacement(text) }
            guard let path, path.isReplacementPathUnambiguous else { return false }
        }
        // Replacing `/img` with `/data/` would turn `/img../x` into `/data/../x`.
        if let path, case .start = path,
            !PathRewrite(path, match: self.route.match).isUnambiguous(for: resolver.request.path)
        {
            return false
        }
        switch self.route.target {
        case .pool, .split, .named,
            .respond where self.route.servesOnlyStaticFiles:
            expansion.requestChanges = self.requestChanges(
                using: resolver,
                expandedHost: host,
                expandedPath: path,
                expandedQuery: query
            )
        case .redirect(var redirect):
            if self.fileLookupTemplates?.expandTemplates(using: resolver, into: &expansion) == false { return false }
            (redirect.host, redirect.path) = (host, path)
            if query != nil { redirect.stripsQuery = false }
            expansion.response = RedirectResponse(redirect, match: self.route.match, query: query).response(
                for: resolver.request
            )
            return expansion.response != nil
        case .respond(var fixed):
            // A route with static files sends its fixed response only if the file is missing, so expand the rewrites
            // for the file lookup too.
            if self.route.staticFiles != nil {
                expansion.requestChanges = self.requestChanges(
                    using: resolver,
                    expandedHost: host,
                    expandedPath: path,
                    expandedQuery: query
                )
            }
            guard !fixed.reportsReadiness else { break }
            if let body = self.responseBodyTemplate { fixed.body = body.render(using: resolver) }
            for (index, template) in self.directResponseHeaderTemplates.enumerated() {
                if let template { fixed.headers[index].value = template.render(using: resolver) }
            }
            expansion.response = PreparedDirectResponse(fixed).response
        }
        return true
    }

    /// Expands the route's host, path, query and header rewrites for a request; nil if they are the same for all requests.
    private func requestChanges(
        using resolver: TemplateVariableResolver,
        expandedHost: String?,
        expandedPath: Route.PathChange?,
        expandedQuery: [UInt8]?
    ) -> UpstreamRequestChanges? {
        guard self.requestHeaders != nil || self.hostTemplate != nil || self.pathTemplate != nil || expandedQuery != nil
        else { return nil }
        return UpstreamRequestChanges(
            headers: self.requestHeaders?.expandedEdits(using: resolver) ?? self.fixedRequestEdits,
            host: expandedHost,
            path: expandedPath.map { PathRewrite($0, match: self.route.match) },
            strippedPrefix: self.strippedPrefix,
            query: expandedQuery
        )
    }

    /// Splits an expanded path template at `?`, since a value from the configuration's `maps` may include a query.
    private static func splitQuery(of text: String) -> (path: String, query: Substring?) {
        guard let mark = text.firstIndex(of: "?") else { return (text, nil) }
        return (String(text[..<mark]), text[text.index(after: mark)...])
    }

    /// Appends the client's query to `query`, unless the route strips it.
    private func appendingClientQuery(to query: Substring, from request: RequestView) -> [UInt8] {
        let sent = request.parser.request.query.slice(of: request.headBytes)
        if case .redirect(let redirect) = self.route.target, redirect.stripsQuery { return Array(query.utf8) }
        return sent.isEmpty || query.isEmpty ? Array(query.utf8) + sent : Array(query.utf8) + [UInt8(ascii: "&")] + sent
    }

    /// Whether an expanded host template is a valid Host header value without percent-encoding.
    private static func isValidHost(_ text: String) -> Bool {
        // Reject `%`, because a percent-encoded byte in the host could be a slash.
        !text.utf8.contains(UInt8(ascii: "%")) && Array(text.utf8).withUnsafeBytes { HeaderSyntax.isValidHost($0) }
    }
}

/// Header edits in which some values contain request variables.
struct HeaderTemplates: Sendable {
    private enum Line: Sendable {
        case fixed([UInt8])
        case template(name: [UInt8], CompiledTemplate)
    }

    private let staticEdits: HeaderEdits
    private let lines: [Line]

    /// Compiles the edits; nil if no value contains a variable.
    init?(_ changes: Route.HeaderChanges) {
        var hasTemplates = false
        self.lines = (changes.set + changes.add).map { line in
            guard let template = CompiledTemplate(line.value, for: TemplateEscapingContext(header: line.name)) else {
                return .fixed(Array("\(line.name): \(line.value)\r\n".utf8))
            }
            hasTemplates = true
            return .template(name: Array("\(line.name): ".utf8), template)
        }
        guard hasTemplates, let fixed = HeaderEdits(changes) else { return nil }
        self.staticEdits = fixed
    }

    /// The templates that contain variables.
    fileprivate var templates: [CompiledTemplate] {
        self.lines.compactMap { if case .template(_, let template) = $0 { template } else { nil } }
    }

    func expandedEdits(using resolver: TemplateVariableResolver) -> HeaderEdits {
        var expansion: [UInt8] = []
        // The static edits hold the templates' text, which is about as long as their values.
        expansion.reserveCapacity(self.staticEdits.addedByteCount + 64)
        for line in self.lines {
            switch line {
            case .fixed(let bytes): expansion += bytes
            case .template(let name, let template):
                expansion += name
                template.write(using: resolver, to: &expansion)
                expansion.append(literal: "\r\n")
            }
        }
        return HeaderEdits(self.staticEdits, lines: expansion)
    }
}

extension Route {
    /// This route without its fallback for missing files; nil if it serves no files.
    fileprivate var fileLookupRoute: Route? {
        guard self.staticFiles != nil else { return nil }
        var route = self
        route.target = .respond(Self.notFoundResponse)
        return route
    }
}

extension Route.PathChange {
    /// Returns this path rewrite with `text` as its replacement, adding a leading slash if needed.
    fileprivate func withReplacement(_ text: String) -> Self {
        var path = text.hasPrefix("/") ? text : "/" + text
        if case .start = self { return .start(path) }
        guard case .prefix = self else { return .whole(path) }
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        return .prefix(path)
    }

    /// Whether all parsers read the replacement path the same way and it has no `..` segment.
    fileprivate var isReplacementPathUnambiguous: Bool {
        Array(self.replacementText.utf8).withUnsafeBytes { RequestPath.isUnambiguous($0) }
    }
}

extension Route.DirectResponse {
    fileprivate var contentType: String {
        self.headers.first { $0.name.lowercased() == "content-type" }?.value ?? "text/plain"
    }
}
