/// Keeps recently sent syslog datagrams, to resend them to the next address if the port turns out to be unreachable.
struct SyslogResendBuffer {
    /// How long to wait for an ICMP port unreachable error before sent datagrams are assumed delivered.
    private static let icmpErrorTimeout = Duration.seconds(1)
    /// The maximum number of syslog messages buffered for resending.
    private static let maxMessages = 256

    private var messages: [[UInt8]] = []
    /// The number of stored datagrams that have been sent to the syslog server's current address.
    private var sentCount = 0
    private var icmpWaitStartTime = ContinuousClock.now

    /// Resets the send position, so that the stored datagrams are resent to a new server address.
    mutating func restartForNewAddress() { (self.sentCount, self.icmpWaitStartTime) = (0, .now) }

    /// Returns the next syslog datagram to resend to the new server address; nil if all have been resent.
    func nextToResend() -> [UInt8]? { self.sentCount < self.messages.count ? self.messages[self.sentCount] : nil }

    mutating func markSent() { self.sentCount += 1 }

    /// Stores a newly sent syslog datagram in case it must be resent.
    mutating func record(_ message: [UInt8]) {
        // Discard the stored datagrams if the buffer is full, or if `icmpErrorTimeout` has passed without an ICMP
        // error, which suggests that they were delivered.
        if .now - self.icmpWaitStartTime > Self.icmpErrorTimeout || self.messages.count >= Self.maxMessages {
            self.messages = []
        }
        self.messages.append(message)
        self.sentCount = self.messages.count
    }
}
