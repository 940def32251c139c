extension Route {
    /// `files`: a folder whose files answer GET and HEAD; requests for which there is none go where the route leads.
    package struct Files: Sendable, Equatable {
        /// An absolute path without a final `/`.
        package var folder: String
        /// Names of the pages that are shown for a folder; the first that exists.
        package var index = ["index.html"]
        /// `try`: paths below the folder, of which the first that exists is served; `${path}` stands for the request's path.
        ///
        /// One that ends in `/` means a folder with an index page. By default the request's path, as a file and as a folder.
        package var places = Self.usualPlaces
        /// Whether `x.zst` and `x.gz` are sent in place of `x` to clients that take these codings.
        package var isPrecompressed = false
        /// Whether names that begin with a dot are served; `.well-known` always is.
        package var showsHidden = false
        /// Media types by extensions in lower case, besides the usual ones.
        package var types: [String: String] = [:]

        /// The reference in ``places``.
        package static let path = "${path}"
        package static let usualPlaces = ["${path}", "${path}/"]
    }

    /// What a route with `files` and nothing else answers where there is no file.
    package static let missingFile = FixedAnswer(status: 404)
    /// Whether nothing answers requests for which there is no file.
    package var hasOnlyFiles: Bool { self.files != nil && target == .respond(Self.missingFile) }
}
