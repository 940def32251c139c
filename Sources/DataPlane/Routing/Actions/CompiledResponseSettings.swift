package import ApusConfiguration
package import HTTPWire

/// The compiled response settings of a listener or route.
///
/// Not created if neither has any.
package final class CompiledResponseSettings: Sendable {
    package let errorPages: ErrorPages?
    /// The backend statuses whose responses are replaced with a local error response.
    private let interceptedStatuses: [ClosedRange<Int>]
    /// Whether backend errors with machine-readable bodies are forwarded instead of being replaced by an error page.
    package let forwardsMachineReadableErrors: Bool
    /// The compression rules; nil if compression is off.
    package let compression: CompressionRules?
    /// The configured compression level.
    package let compressionLevel: Int
    /// How backend URLs in response headers, such as `Location`, are rewritten for clients; nil for the default rewriting.
    package let urlRewrite: ResponseURLRewrite?
    /// The compiled `response_rules`, if any.
    package let responseRules: CompiledResponseRules?

    /// Compiles the settings of a listener or route; nil if there are none.
    ///
    /// - Parameters:
    ///   - responses: The configured response settings.
    ///   - route: The route; nil for the listener itself.
    ///   - pageCache: Loads error page files.
    package init?(_ responses: ResponseSettings, for route: Route? = nil, pageCache: ErrorPageCache) {
        self.errorPages = ErrorPages(responses.errorPages, pageCache: pageCache)
        self.interceptedStatuses = responses.interceptedStatuses ?? []
        self.forwardsMachineReadableErrors = !responses.interceptsAPIErrors
        let compression = responses.compression.flatMap { $0.isEnabled ? $0 : nil }
        self.compression = compression.map { CompressionRules($0) }
        self.compressionLevel = compression?.level ?? 1
        self.urlRewrite = ResponseURLRewrite(responses.reverseRewrite ?? .defaults, for: route)
        self.responseRules = CompiledResponseRules(responses.rules ?? [])
        if self.errorPages == nil, self.interceptedStatuses.isEmpty, self.compression == nil, self.urlRewrite == nil,
            self.responseRules == nil
        {
            return nil
        }
    }

    /// Whether a backend response with this status is replaced with a local one.
    package func intercepts(status: Int) -> Bool { self.interceptedStatuses.contains { $0.contains(status) } }
}

extension CompressionRules {
    fileprivate init(_ compression: ResponseSettings.Compression) {
        let codings = compression.encodings.map { encoding -> ContentCoding in
            switch encoding {
            case .gzip: .gzip
            case .zstd: .zstd
            }
        }
        self.init(codings: codings, mediaTypePatterns: compression.mediaTypes, minSize: compression.minResponseBytes)
    }
}

extension ResponseURLRewrite {
    /// Creates the response URL rewrite that undoes a route's host and path rewrite; nil if there is nothing to
    /// rewrite.
    fileprivate init?(_ reverseRewrite: ResponseSettings.ReverseRewrite, for route: Route?) {
        let scope: Scope =
            switch reverseRewrite.scope {
            case .nothing: .nothing
            case .hosts: .hosts
            case .all: .all
            }
        let changesHost = route?.rewrite.host != nil && scope != .nothing
        let changesPath = route?.rewrite.path != nil && scope == .all
        let hasReplacements =
            !reverseRewrite.locations.isEmpty || !reverseRewrite.cookiePaths.isEmpty
            || !reverseRewrite.cookieDomains.isEmpty
        // Return nil if the route rewrites nothing, so that the default rewriting of response URLs applies.
        guard changesHost || changesPath || hasReplacements || scope == .nothing else { return nil }
        self.init(
            scope,
            clientPathPrefix: route?.match.pathPrefix,
            locationReplacements: reverseRewrite.locations.map { ($0.from, $0.to) },
            cookiePathReplacements: reverseRewrite.cookiePaths.map { ($0.from, $0.to) },
            cookieDomainReplacements: reverseRewrite.cookieDomains.map { ($0.from, $0.to) }
        )
    }
}
