extension Route {
    /// `files`: serves static files for GET and HEAD; requests without a file fall back to the route's target.
    package struct Files: Sendable, Equatable {
        /// The document root: an absolute path without a trailing `/`.
        package var directory: String
        /// The index file names for a directory; the first that exists is served.
        package var indexFileNames = ["index.html"]
        /// `try`: paths under the document root, of which the first that exists is served; `${path}` is the request path.
        ///
        /// A trailing `/` means a directory with an index file. The default tries the request path as a file and as a
        /// directory.
        package var tryPaths = Self.defaultTryPaths
        /// Whether `x.zst` or `x.gz` is served for `x` to clients that accept that coding.
        package var servesPrecompressedFiles = false
        /// Whether names that begin with a dot are served; `.well-known` always is.
        package var servesDotfiles = false
        /// The extensions of scripts that a FastCGI pool runs, such as `.php`; not even `types` publishes such files.
        package var hiddenExtensions: [[UInt8]] = []
        /// Additional media types by lowercase extension.
        package var mediaTypesByExtension: [String: String] = [:]

        /// The placeholder that stands for the request path in ``tryPaths``.
        package static let pathVariable = "${path}"
        package static let defaultTryPaths = ["${path}", "${path}/"]
        /// The extensions of PHP scripts.
        package static let phpExtensions: Set<[UInt8]> = Set(
            ([".phar", ".php", ".phps", ".pht", ".phtml"] + (0...9).map { ".php\($0)" }).map { (name: String) in
                Array(name.utf8)
            }
        )
    }

    /// The response for a missing file if the route has no other target.
    package static let notFoundResponse = DirectResponse(status: 404)
    /// Whether the route has no fallback target for missing files.
    package var servesOnlyStaticFiles: Bool { self.staticFiles != nil && target == .respond(Self.notFoundResponse) }
    /// Whether the route redirects every request; a route with static files redirects only if the file is missing.
    var onlyRedirects: Bool { if case .redirect = target { self.staticFiles == nil } else { false } }
}
