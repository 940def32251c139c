extension Configuration {
    /// The `resolver` section: DNS settings for backend names.
    package struct ResolverSettings: Sendable, Equatable {
        /// Name servers, each an IP address and a port; empty, the default, for those of `/etc/resolv.conf`.
        package var servers: [Endpoint] = []
        /// The range to which record TTLs are clamped.
        ///
        /// Default 1 s to 10 s: Consul uses a TTL of 0, and Docker 10 minutes.
        package var interval: ClosedRange<Duration> = .seconds(1)...(.seconds(10))
        /// How long the last resolved backends stay in use while DNS lookups fail or return no records.
        package var hold = Hold()
        /// How long one name server may take to answer before the next is asked, 100 ms to 30 s.
        ///
        /// nil, the default: as `/etc/resolv.conf` says, or 1 s.
        package var timeout: Duration?

        package init() {}

        /// How long stale backends stay in use, by type of lookup failure.
        package struct Hold: Sendable, Equatable {
            /// The hold time while name servers report that the name has no records.
            ///
            /// Default 1 min: a recreated service has no records for a few seconds, but its old addresses may soon be
            /// reassigned.
            package var empty = Duration.seconds(60)
            /// The hold time while no name server responds.
            ///
            /// Default 1 d: healthy backends should not be removed because a name server is down.
            package var failed = Duration.seconds(86_400)

            package init() {}
        }
    }
}
