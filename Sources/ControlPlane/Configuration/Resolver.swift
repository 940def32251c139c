package import Base

extension Configuration {
    /// The `resolver` section: DNS settings for backend names.
    package struct ResolverSettings: Sendable, Equatable {
        /// Name servers, each an IP address and a port; empty, the default, for those of `/etc/resolv.conf`.
        package var nameServers: [Endpoint] = []
        /// The range to which DNS record TTLs are clamped.
        ///
        /// Default 1 s to 10 s, since Consul's TTL of 0 would cause constant lookups and Docker's 10 minutes would
        /// delay changes.
        package var ttlRange: ClosedRange<Duration> = .seconds(1)...(.seconds(10))
        /// How long the last resolved backends stay in use while DNS lookups fail or return no records.
        package var staleRetention = Hold()
        /// The timeout for one name server before the next is tried, 100 ms to 30 s.
        ///
        /// Nil, the default, uses the timeout in `/etc/resolv.conf`, or 1 s if it sets none.
        package var timeout: Duration?

        package init() {}

        /// How long stale backends stay in use, by type of lookup failure.
        package struct Hold: Sendable, Equatable {
            /// How long the last resolved backends stay in use while name servers report that the name has no records.
            ///
            /// Default 1 min: a recreated service has no records for a few seconds, but its old addresses may soon be
            /// reassigned.
            package var afterEmptyAnswer = Duration.seconds(60)
            /// How long the last resolved backends stay in use while no name server responds.
            ///
            /// Default 1 d: healthy backends should not be removed because a name server is down.
            package var afterLookupFailure = Duration.seconds(86_400)

            package init() {}
        }
    }
}
