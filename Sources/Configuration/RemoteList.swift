extension Pool {
    /// A list of backends at a URL, and how it is fetched.
    package struct RemoteList: Sendable, Equatable {
        /// An http or https URL.
        package var url: String
        /// The name in logs, reports and metrics: the URL without query values, which may be secret.
        package var name: String
        /// The polling interval, 100 ms to 24 h, with up to 20 % jitter subtracted to spread the nodes' requests.
        ///
        /// Default 10 s, the same as the maximum DNS refresh interval.
        package var interval = Duration.seconds(10)
        /// The timeout for the whole response.
        ///
        /// Default 5 s.
        package var timeout = Duration.seconds(5)
        /// The maximum list size in bytes, 1 KiB to 4 MiB.
        ///
        /// Default 1 MiB, as for a file.
        package var maxSize = Configuration.fileSizeLimit
        /// Additional request headers, such as `authorization`.
        package var headers: [Route.HeaderLine] = []
        /// TLS settings for an https URL.
        package var tls = TLS.defaults

        /// Creates a list with default settings for an http or https URL.
        package init(url: String) {
            self.url = url
            self.name = Self.redactedURL(of: url)
        }

        /// Returns the URL with each query value replaced by `...`.
        private static func redactedURL(of url: String) -> String {
            guard let mark = url.firstIndex(of: "?") else { return url }
            let fields = url[url.index(after: mark)...].split(separator: "&").map { field in
                field.firstIndex(of: "=").map { "\(field[...$0])..." } ?? "..."
            }
            return url[...mark] + fields.joined(separator: "&")
        }
    }
}
