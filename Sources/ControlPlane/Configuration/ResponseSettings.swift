package import Base

/// Response settings of a listener or route; a route inherits unset values from its listener.
package struct ResponseSettings: Sendable, Equatable {
    /// `error_pages`, which replace the built-in error bodies; per format, the first page matching the status is used.
    package var errorPages: [ErrorPage]
    /// `intercept_errors`: backend statuses that are also replaced by an error page; nil for none.
    package var interceptedStatuses: [ClosedRange<Int>]?
    /// Whether error pages also replace backend errors with machine-readable bodies, such as JSON.
    ///
    /// True only if the route sets `intercept_errors` itself instead of inheriting it.
    package var interceptsAPIErrors: Bool
    /// Response compression settings (`compression`); nil if not configured.
    @Boxed package var compression: Compression?
    /// Response cache settings (`cache`); nil if not configured.
    @Boxed package var cache: CacheSettings?
    /// How URIs in response headers are mapped back to the client's URL (`rewrite_back`).
    ///
    /// Nil, the default, rewrites only URIs that contain the backend-facing host.
    @Boxed package var reverseRewrite: ReverseRewrite?

    /// Conditional response changes (`response_rules`); nil if not configured.
    package var rules: [ResponseRule]?

    package init(
        errorPages: [ErrorPage] = [],
        interceptedStatuses: [ClosedRange<Int>]? = nil,
        interceptsAPIErrors: Bool = false,
        compression: Compression? = nil,
        cache: CacheSettings? = nil,
        reverseRewrite: ReverseRewrite? = nil,
        rules: [ResponseRule]? = nil
    ) {
        self.errorPages = errorPages
        self.interceptedStatuses = interceptedStatuses
        self.interceptsAPIErrors = interceptsAPIErrors
        self.compression = compression
        self.cache = cache
        self.reverseRewrite = reverseRewrite
        self.rules = rules
    }

    /// An entry of `response_rules`: match conditions and the changes to apply.
    package struct ResponseRule: Sendable, Equatable {
        /// The statuses to match; empty matches all.
        package var matchedStatuses: [ClosedRange<Int>] = []
        /// Conditions on response headers, with lowercase names.
        package var headerConditions: [Route.NamedValue] = []
        package var headerChanges = Route.HeaderChanges()
        package var headerReplacements: [Replacement] = []
        /// The cache lifetime to set; nil leaves `Expires` and `Cache-Control` unchanged.
        package var cacheExpiry: Expiry?
        /// The status code that replaces the response's status; nil keeps the original.
        package var newStatus: Int?

        package init() {}

        /// An entry of `replace`: rewrites a header whose whole value matches a regex.
        package struct Replacement: Sendable, Equatable {
            /// The lowercase header name.
            package var name: String
            package var regex: String
            /// The replacement, in which `${1}` and so on refer to capture groups.
            package var replacementTemplate: String

            package init(name: String, regex: String, replacementTemplate: String) {
                self.name = name
                self.regex = regex
                self.replacementTemplate = replacementTemplate
            }
        }

        /// How to set `Expires` and `Cache-Control`, like nginx's `expires` directive.
        package enum Expiry: Sendable, Equatable {
            /// The response expires this long after it is sent.
            case after(Duration)
            /// `epoch`: the response expires in the past, so browsers must always revalidate it.
            case past
            /// `max`: the response effectively never expires (it is cached for ten years), for content with versioned
            /// URLs.
            case never
        }
    }

    package struct ErrorPage: Sendable, Equatable {
        /// The statuses that use this error page: a single status, all 4xx or all 5xx.
        package var statuses: ClosedRange<Int>
        /// The error page's format, derived from its file extension or content type.
        package var format: Format
        /// The absolute path of the error page's file; nil for an ``inline`` page.
        package var filePath: String?
        package var inline: Inline?

        package init(statuses: ClosedRange<Int>, format: Format, filePath: String? = nil, inline: Inline? = nil) {
            self.statuses = statuses
            self.format = format
            self.filePath = filePath
            self.inline = inline
        }

        /// A page that is written in the configuration.
        package struct Inline: Sendable, Hashable {
            package var body: String
            package var contentType: String

            package init(body: String, contentType: String) {
                self.body = body
                self.contentType = contentType
            }
        }

        package enum Format: String, Sendable, CaseIterable {
            case html
            case json
            case txt
            /// The error page file holds a complete HTTP response, including its head, like HAProxy's `errorfile`.
            case http

            /// The format whose escaping rules suit a content type.
            package init(contentType: String) {
                let type: Substring = contentType.lowercased().prefix { $0 != ";" }
                if type.contains("html") || type.contains("xml") || type.contains("svg") {
                    self = .html
                } else {
                    self = type.contains("json") || type.contains("javascript") ? .json : .txt
                }
            }
        }
    }

    package struct Compression: Sendable, Equatable {
        /// Whether responses are compressed; a route can disable its listener's compression.
        package var isEnabled = true
        /// Content codings in order of preference.
        ///
        /// Default zstd, then gzip, because zstd compresses better.
        package var encodings: [Encoding]
        /// The media types to compress; each may contain one `*` wildcard.
        package var mediaTypes: [String]
        /// The minimum response size to compress, in bytes.
        ///
        /// Default 1 KiB: less fits in one packet anyway.
        package var minResponseBytes: Int
        /// The compression level, from 1 (fastest) to 9 (smallest).
        ///
        /// Default 1, as in nginx and HAProxy: higher levels cost several times the CPU for a few percent.
        package var level: Int

        package init(
            encodings: [Encoding] = Encoding.allCases,
            mediaTypes: [String] = Self.defaultMediaTypes,
            minResponseBytes: Int = 1_024,
            level: Int = 1
        ) {
            self.encodings = encodings
            self.mediaTypes = mediaTypes
            self.minResponseBytes = minResponseBytes
            self.level = level
        }

        package enum Encoding: String, Sendable, CaseIterable {
            /// Zstandard compression (RFC 8878).
            case zstd
            /// Gzip compression (RFC 1952).
            case gzip
        }

        /// Text and other compressible media types; most images, videos and archives are already compressed.
        package static let defaultMediaTypes = [
            "text/*", "application/json", "application/javascript", "application/x-javascript", "application/xml",
            "application/*+json", "application/*+xml", "application/wasm", "image/svg+xml", "image/x-icon", "image/bmp",
            "font/ttf", "font/otf", "application/vnd.ms-fontobject",
        ]

        /// Whether a media type matches ``defaultMediaTypes``.
        package static func isCompressibleType(_ type: String) -> Bool {
            self.defaultMediaTypes.contains { pattern in
                let parts = pattern.split(separator: "*", omittingEmptySubsequences: false)
                guard parts.count == 2 else { return pattern == type }
                return type.hasPrefix(parts[0]) && type.hasSuffix(parts[1]) && type.count >= pattern.count
            }
        }
    }

    package struct ReverseRewrite: Sendable, Equatable {
        /// Which URIs in response headers are rewritten automatically, in addition to the explicit replacements.
        package var scope: Scope
        /// `locations`: URI prefixes to replace in Location, Content-Location and Refresh.
        package var locations: [Replacement]
        /// `cookie_paths`: prefixes to replace in the cookie Path attribute.
        package var cookiePaths: [Replacement]
        /// `cookie_domains`: replacements for the cookie Domain attribute.
        package var cookieDomains: [Replacement]

        package init(
            scope: Scope = .hosts,
            locations: [Replacement] = [],
            cookiePaths: [Replacement] = [],
            cookieDomains: [Replacement] = []
        ) {
            self.scope = scope
            self.locations = locations
            self.cookiePaths = cookiePaths
            self.cookieDomains = cookieDomains
        }

        /// The settings used if neither the route nor its listener sets `rewrite_back`.
        package static let defaults = Self()

        /// Which URIs in response headers are mapped back from the backend's URL to the client's.
        package enum Scope: Sendable, Equatable {
            /// `rewrite_back: false`: no URI is rewritten automatically.
            case nothing
            /// Rewrites only absolute URIs with the backend's internal host name, which clients cannot use; the default.
            case hosts
            /// `rewrite_back: true`: also rewrites relative URIs, which have no host.
            case all
        }
    }

    /// A string in backend responses and its replacement.
    package struct Replacement: Sendable, Equatable {
        package var from: String
        package var to: String

        package init(from: String, to: String) {
            self.from = from
            self.to = to
        }
    }

    /// The response settings used if neither the route nor its listener configures any.
    package static let defaults = Self()

    /// Returns the route's effective settings, taking unset values from the listener.
    package func inheriting(from listenerSettings: Self) -> Self {
        Self(
            errorPages: self.errorPages + listenerSettings.errorPages,
            interceptedStatuses: self.interceptedStatuses ?? listenerSettings.interceptedStatuses,
            interceptsAPIErrors: self.interceptedStatuses != nil,
            compression: self.compression ?? listenerSettings.compression,
            cache: self.cache ?? listenerSettings.cache,
            reverseRewrite: self.reverseRewrite ?? listenerSettings.reverseRewrite,
            rules: self.rules ?? listenerSettings.rules
        )
    }
}
