package import ApusConfiguration
package import HTTPWire

/// The compiled response settings of a listener or route.
///
/// Not created if neither has any.
package final class ResponsePolicy: Sendable {
    /// The custom error pages, if any.
    package let errorPages: ErrorPages?
    /// The backend statuses whose responses are replaced with a local error response.
    private let interceptedStatuses: [ClosedRange<Int>]
    /// Whether machine-readable backend errors are exempt from interception.
    package let preservesAPIErrors: Bool
    /// The compression rules; nil if compression is off.
    package let compression: CompressionRules?
    /// The configured compression level.
    package let compressionLevel: Int
    /// The rewrite for URLs in responses; nil for the default behavior.
    package let urlRewrite: ResponseURLRewrite?
    /// The compiled `response_rules`, if any.
    package let responseRules: CompiledResponseRules?

    /// Compiles the settings of a listener or route; nil if there are none.
    ///
    /// - Parameters:
    ///   - responses: The configured response settings.
    ///   - route: The route; nil for the listener itself.
    ///   - pageCache: Loads error page files.
    /// - Throws: ``ErrorPageLoadError`` if a file cannot be used.
    package init?(_ responses: ResponseSettings, for route: Route? = nil, pageCache: ErrorPageCache)
        throws(ErrorPageLoadError)
    {
        self.errorPages = try ErrorPages(responses.errorPages, pageCache: pageCache)
        self.interceptedStatuses = responses.interceptedStatuses ?? []
        self.preservesAPIErrors = !responses.interceptsAPIErrors
        let compression = responses.compression.flatMap { $0.isEnabled ? $0 : nil }
        self.compression = compression.map { CompressionRules($0) }
        self.compressionLevel = compression?.level ?? 1
        self.urlRewrite = ResponseURLRewrite(responses.rewriteBack ?? .defaults, for: route)
        self.responseRules = CompiledResponseRules(responses.rules ?? [])
        if self.errorPages == nil, self.interceptedStatuses.isEmpty, self.compression == nil, self.urlRewrite == nil,
            self.responseRules == nil
        {
            return nil
        }
    }

    /// Whether a backend response with this status is replaced with a local one.
    package func intercepts(_ status: Int) -> Bool { self.interceptedStatuses.contains { $0.contains(status) } }
}

extension CompressionRules {
    fileprivate init(_ compression: ResponseSettings.Compression) {
        let codings = compression.encodings.map { encoding -> ContentCoding in
            switch encoding {
            case .gzip: .gzip
            case .zstd: .zstd
            }
        }
        self.init(codings: codings, mediaTypePatterns: compression.types, minSize: compression.minSize)
    }
}

extension ResponseURLRewrite {
    /// Creates the inverse of a route's rewrite; nil if it would change no response.
    fileprivate init?(_ back: ResponseSettings.ReverseRewrite, for route: Route?) {
        let scope: Scope =
            switch back.scope {
            case .nothing: .nothing
            case .hosts: .hosts
            case .all: .all
            }
        let changesHost = route?.rewrite.host != nil && scope != .nothing
        let changesPath = route?.rewrite.path != nil && scope == .all
        let hasReplacements = !back.locations.isEmpty || !back.cookiePaths.isEmpty || !back.cookieDomains.isEmpty
        // Return nil if the route rewrites nothing, so that the default rewriting of response URLs applies.
        guard changesHost || changesPath || hasReplacements || scope == .nothing else { return nil }
        let prefix: String? = if case .prefix(let prefix)? = route?.match.path { prefix } else { nil }
        self.init(
            scope,
            clientPathPrefix: prefix,
            locationReplacements: back.locations.map { ($0.from, $0.to) },
            cookiePathReplacements: back.cookiePaths.map { ($0.from, $0.to) },
            cookieDomainReplacements: back.cookieDomains.map { ($0.from, $0.to) }
        )
    }
}
