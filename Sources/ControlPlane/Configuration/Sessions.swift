extension Listener {
    /// The `sessions` of a UDP listener; a session is the traffic between one client address and port and one backend.
    package struct Sessions: Sendable, Equatable {
        /// The listener's maximum number of sessions on this node, 1 to 1,000,000.
        ///
        /// Default 16,384: each needs an ephemeral port, of which the kernel has 28,232 per local address.
        package var maxConcurrentSessions: Int
        /// The number of backend responses expected per client datagram, 0 to 100; the UDP session ends once they
        /// arrive.
        ///
        /// With nil, the default, only ``Listener/Timeouts/idle`` ends it.
        package var expectedResponsesPerDatagram: Int?

        package init(maxConcurrentSessions: Int, expectedResponsesPerDatagram: Int?) {
            self.maxConcurrentSessions = maxConcurrentSessions
            self.expectedResponsesPerDatagram = expectedResponsesPerDatagram
        }
    }
}
