package import Base

/// Response settings of a listener or route; a route inherits unset values from its listener.
package struct ResponseSettings: Sendable, Equatable {
    /// `error_pages`, which replace the built-in error bodies; per format, the first page matching the status is used.
    package var errorPages: [ErrorPage] = []
    /// `intercept_errors`: backend statuses that are also replaced by an error page; nil for none.
    package var interceptedStatuses: [ClosedRange<Int>]?
    /// Whether machine-readable error bodies are intercepted too; true only if the route itself sets
    /// `intercept_errors`.
    package var interceptsAPIErrors = false
    /// Response compression settings (`compression`); nil if not configured.
    @Boxed package var compression: Compression?
    /// `rewrite_back`; nil, the default, rewrites only URIs that contain the backend-facing host.
    @Boxed package var rewriteBack: ReverseRewrite?

    /// Conditional response changes (`response_rules`); nil if not configured.
    package var rules: [ResponseRule]?

    /// An entry of `response_rules`: match conditions and the changes to apply.
    package struct ResponseRule: Sendable, Equatable {
        /// The statuses to match; empty matches all.
        package var statuses: [ClosedRange<Int>] = []
        /// Conditions on response headers, with lowercase names.
        package var headerConditions: [Route.NamedValue] = []
        package var headers = Route.HeaderChanges()
        package var replacements: [Replacement] = []
        /// The cache lifetime to set; nil leaves `Expires` and `Cache-Control` unchanged.
        package var expiry: Expiry?
        /// The new status; nil keeps the original.
        package var status: Int?

        /// An entry of `replace`: rewrites a header whose whole value matches a regex.
        package struct Replacement: Sendable, Equatable {
            /// The lowercase header name.
            package var name: String
            package var regex: String
            /// The replacement, in which `${1}` and so on refer to capture groups.
            package var text: String
        }

        /// How to set `Expires` and `Cache-Control`, like nginx's `expires` directive.
        package enum Expiry: Sendable, Equatable {
            /// The response expires this long after it is sent.
            case after(Duration)
            /// `epoch`: browsers must always revalidate.
            case past
            /// `max`: ten years, for content with versioned URLs.
            case never
        }
    }

    package struct ErrorPage: Sendable, Equatable {
        /// The statuses that use this error page: a single status, all 4xx or all 5xx.
        package var statuses: ClosedRange<Int>
        /// The format, derived from the file extension.
        package var format: Format
        /// The absolute path of a file.
        package var path: String

        package enum Format: String, Sendable, CaseIterable {
            case html
            case json
            case txt
            /// A complete HTTP response including its head, like HAProxy's `errorfile`.
            case http
        }
    }

    package struct Compression: Sendable, Equatable {
        /// Whether responses are compressed; a route can disable its listener's compression.
        package var isEnabled = true
        /// Content codings in order of preference.
        ///
        /// Default zstd, then gzip, because zstd compresses better.
        package var encodings = Encoding.allCases
        /// The media types to compress; each may contain one `*` wildcard.
        package var types = Self.textTypes
        /// The minimum response size to compress, in bytes.
        ///
        /// Default 1 KiB: less fits in one packet anyway.
        package var minSize = 1_024
        /// The compression level, from 1 (fastest) to 9 (smallest).
        ///
        /// Default 1, as in nginx and HAProxy: higher levels cost several times the CPU for a few percent.
        package var level = 1

        package enum Encoding: String, Sendable, CaseIterable {
            /// Zstandard compression (RFC 8878).
            case zstd
            /// Gzip compression (RFC 1952).
            case gzip
        }

        /// Text and other compressible media types; most images, videos and archives are already compressed.
        package static let textTypes = [
            "text/*", "application/json", "application/javascript", "application/x-javascript", "application/xml",
            "application/*+json", "application/*+xml", "application/wasm", "image/svg+xml", "image/x-icon", "image/bmp",
            "font/ttf", "font/otf", "application/vnd.ms-fontobject",
        ]

        /// Whether a media type matches ``textTypes``.
        package static func isCompressibleType(_ type: String) -> Bool {
            self.textTypes.contains { pattern in
                let parts = pattern.split(separator: "*", omittingEmptySubsequences: false)
                guard parts.count == 2 else { return pattern == type }
                return type.hasPrefix(parts[0]) && type.hasSuffix(parts[1]) && type.count >= pattern.count
            }
        }
    }

    package struct ReverseRewrite: Sendable, Equatable {
        /// Which URIs in response headers are rewritten automatically, in addition to the explicit replacements.
        package var scope = Scope.hosts
        /// `locations`: URI prefixes to replace in Location, Content-Location and Refresh.
        package var locations: [Replacement] = []
        /// `cookie_paths`: prefixes to replace in the cookie Path attribute.
        package var cookiePaths: [Replacement] = []
        /// `cookie_domains`: replacements for the cookie Domain attribute.
        package var cookieDomains: [Replacement] = []

        /// The settings where neither the route nor its listener has a `rewrite_back`.
        package static let defaults = Self()

        /// Which URIs in response headers are mapped back from the backend's URL to the client's.
        package enum Scope: Sendable, Equatable {
            /// `rewrite_back: false`: no URI is rewritten automatically.
            case nothing
            /// Rewrites URIs that contain the backend-facing host; the default, since clients cannot use them.
            case hosts
            /// `rewrite_back: true`: also rewrites relative URIs, which have no host.
            case all
        }
    }

    /// A string in backend responses and its replacement.
    package struct Replacement: Sendable, Equatable {
        package var from: String
        package var to: String
    }

    /// The settings used if neither the route nor its listener has any.
    package static let defaults = Self()

    /// Returns the route's effective settings, taking unset values from the listener.
    package func inheriting(_ listener: Self) -> Self {
        Self(
            errorPages: self.errorPages + listener.errorPages,
            interceptedStatuses: self.interceptedStatuses ?? listener.interceptedStatuses,
            interceptsAPIErrors: self.interceptedStatuses != nil,
            compression: self.compression ?? listener.compression,
            rewriteBack: self.rewriteBack ?? listener.rewriteBack,
            rules: self.rules ?? listener.rules
        )
    }
}
