package import Base

/// How a listener or a route changes answers; a route takes over from its listener what it does not set itself.
package struct Answers: Sendable, Equatable {
    /// `error_pages`: replace the node's own error texts; for each format the first page that is for the status is used.
    package var pages: [ErrorPage] = []
    /// `intercept_errors`: statuses for which a backend's answer is replaced by an error page, too; nil for none.
    package var intercepted: [ClosedRange<Int>]?
    /// Whether that holds also for what backends wrote for programs: a route's own `intercept_errors` says so, and a listener's does not.
    package var interceptsPrograms = false
    /// `compression`; nil for none.
    @Boxed package var compression: Compression?
    /// `rewrite_back`; nil, the default, rewrites URIs of the host that only the backend saw.
    @Boxed package var rewriteBack: RewriteBack?

    /// `response_rules`; nil for none.
    package var rules: [ResponseRule]?

    /// An entry of `response_rules`: which answers it changes, and how.
    package struct ResponseRule: Sendable, Equatable {
        /// Empty for all.
        package var statuses: [ClosedRange<Int>] = []
        /// Conditions on the answer's header fields, whose names are in lower case.
        package var fields: [Route.NamedValue] = []
        package var headers = Route.HeaderChanges()
        package var replacements: [Replacement] = []
        /// Nil leaves `Expires` and `Cache-Control` alone.
        package var expiry: Expiry?
        /// The new status; nil keeps the answer's.
        package var status: Int?

        /// An entry of `replace`: another value for a header field whose whole value matches.
        package struct Replacement: Sendable, Equatable {
            /// In lower case.
            package var name: String
            package var regex: String
            /// `${1}` and so on stand for what the expression's groups matched.
            package var text: String
        }

        /// `expires`, as nginx has it.
        package enum Expiry: Sendable, Equatable {
            /// From the answer's time on.
            case after(Duration)
            /// `epoch`: browsers have to ask again each time.
            case past
            /// `max`: ten years, for what gets another URL when it changes.
            case never
        }
    }

    package struct ErrorPage: Sendable, Equatable {
        /// One status, or all from 400 to 499 or from 500 to 599.
        package var statuses: ClosedRange<Int>
        /// The page's format, by the extension of the file's name.
        package var format: Format
        /// The absolute path of a file.
        package var path: String

        package enum Format: String, Sendable, CaseIterable {
            /// A page for people.
            case html
            /// A document for programs.
            case json
            case txt
            /// A whole answer, as the files of HAProxy's `errorfile` are; its head says what follows.
            case http
        }
    }

    package struct Compression: Sendable, Equatable {
        /// Whether answers are compressed; a route can switch off what its listener has switched on.
        package var isOn = true
        /// Codings, best first.
        ///
        /// Default zstd and gzip: for clients that accept both, zstd gives the smaller answers.
        package var encodings = Encoding.allCases
        /// Media types, in which one `*` stands for any text.
        package var types = Self.textTypes
        /// The smallest answer, in bytes, that is compressed.
        ///
        /// Default 1 KiB: less fits in one packet anyway.
        package var sizeMin = 1_024
        /// 1 to 9: from the quickest to the smallest.
        ///
        /// Default 1, as nginx and HAProxy: the next ones cost several times the processor's time for some per cent.
        package var level = 1

        package enum Encoding: String, Sendable, CaseIterable {
            /// RFC 8878.
            case zstd
            /// RFC 1952.
            case gzip
        }

        /// Types that are text, whatever it is for, and the few others that gain by it; most pictures, films and archives are
        /// compressed already.
        package static let textTypes = [
            "text/*", "application/json", "application/javascript", "application/x-javascript", "application/xml",
            "application/*+json", "application/*+xml", "application/wasm", "image/svg+xml", "image/x-icon", "image/bmp",
            "font/ttf", "font/otf", "application/vnd.ms-fontobject",
        ]

        /// Whether a type is among them.
        package static func isText(_ type: String) -> Bool {
            self.textTypes.contains { pattern in
                let parts = pattern.split(separator: "*", omittingEmptySubsequences: false)
                guard parts.count == 2 else { return pattern == type }
                return type.hasPrefix(parts[0]) && type.hasSuffix(parts[1]) && type.count >= pattern.count
            }
        }
    }

    package struct RewriteBack: Sendable, Equatable {
        /// Which URIs are rewritten besides those that the lists below name.
        package var scope = Scope.hosts
        /// `locations`: beginnings of URIs in Location, Content-Location and Refresh.
        package var locations: [Replacement] = []
        /// `cookie_paths`: beginnings of the paths that cookies are for.
        package var cookiePaths: [Replacement] = []
        /// `cookie_domains`: domains that cookies are for.
        package var cookieDomains: [Replacement] = []

        /// The settings where neither the route nor its listener has a `rewrite_back`.
        package static let defaults = Self()

        /// How far a route's `rewrite` is undone.
        package enum Scope: Sendable, Equatable {
            /// `false`.
            case nothing
            /// Where the backend names the host that only it saw; the default, since clients cannot use that.
            case hosts
            /// `true`: paths without a host as well.
            case all
        }
    }

    /// A text that backends write, and the one that clients get instead.
    package struct Replacement: Sendable, Equatable {
        /// The backend's text.
        package var from: String
        /// The client's.
        package var to: String
    }

    /// The settings where neither the route nor its listener has any.
    package static let defaults = Self()

    /// The settings that apply to a route: its own, and its listener's for those that it leaves out.
    package func over(_ listener: Self) -> Self {
        Self(
            pages: self.pages + listener.pages,
            intercepted: self.intercepted ?? listener.intercepted,
            interceptsPrograms: self.intercepted != nil,
            compression: self.compression ?? listener.compression,
            rewriteBack: self.rewriteBack ?? listener.rewriteBack,
            rules: self.rules ?? listener.rules
        )
    }
}
