/// Keeps recently sent syslog datagrams, to resend them to the next address if the port turns out to be unreachable.
struct UnconfirmedDatagrams {
    /// How long the ICMP error for a first datagram may take.
    private static let confirmationDelay = Duration.seconds(1)
    /// The most messages that are kept.
    private static let maxCount = 256

    private var messages: [[UInt8]] = []
    /// The number of messages sent to the current address.
    private var sentCount = 0
    private var confirmationStartTime = ContinuousClock.now

    /// Resets the send position, so that the stored datagrams are resent to a new server address.
    mutating func restartForNewAddress() { (self.sentCount, self.confirmationStartTime) = (0, .now) }

    /// The next message to send again.
    func nextToResend() -> [UInt8]? { self.sentCount < self.messages.count ? self.messages[self.sentCount] : nil }

    mutating func markSent() { self.sentCount += 1 }

    /// Notes a message that was just sent for the first time.
    mutating func record(_ message: [UInt8]) {
        // Without an error for this long, the earlier messages are assumed delivered.
        if .now - self.confirmationStartTime > Self.confirmationDelay || self.messages.count >= Self.maxCount {
            self.messages = []
        }
        self.messages.append(message)
        self.sentCount = self.messages.count
    }
}
