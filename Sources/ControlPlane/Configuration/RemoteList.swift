extension Pool {
    /// The URL of a backend list or IP blocklist, and the settings for polling it.
    package struct RemoteList: Sendable, Equatable {
        /// An http or https URL.
        package var url: String
        /// The name in logs, reports and metrics: the URL without query values, which may be secret.
        package var displayName: String
        /// The polling interval, 100 ms to 24 h, with up to 20 % jitter subtracted to spread the nodes' requests.
        ///
        /// Default 10 s, the same as the maximum DNS refresh interval.
        package var pollInterval = Duration.seconds(10)
        /// The timeout for downloading the whole list.
        ///
        /// Default 5 s.
        package var timeout = Duration.seconds(5)
        /// The maximum size of a downloaded list in bytes, 1 KiB to 4 MiB.
        ///
        /// Default 1 MiB, the same as for a list file.
        package var maxResponseBytes = Configuration.maxBackendListBytes
        /// Additional request headers, such as `authorization`.
        package var requestHeaders: [Route.HeaderLine] = []
        /// TLS settings for an https URL.
        package var tls = TLS.defaults

        /// Creates a list with default settings for an http or https URL.
        package init(url: String) {
            self.url = url
            self.displayName = Self.redactedURL(of: url)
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
