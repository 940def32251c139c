/// Alternates an HTTP/3 connection between the client's priorities and round-robin among all responses.
///
/// With strict priorities, a download would block every less urgent response (RFC 9218 section 10.1). A fifth of the
/// bytes are therefore shared equally.
struct HTTP3PriorityScheduler {
    private static let roundRobinUrgency: UInt8 = 3
    private static let prioritizedBytesPerRoundRobinByte = 4
    private static let minRoundRobinBytes = 16_384

    private var isIgnoringPriorities = false
    private var bytesSentInCurrentMode = 0

    /// Returns a response's effective RFC 9218 urgency: the client's value, or a common value during round-robin.
    func effectiveUrgency(for requestedUrgency: UInt8) -> UInt8 {
        self.isIgnoringPriorities ? Self.roundRobinUrgency : requestedUrgency
    }

    /// Counts a sent packet.
    ///
    /// Returns true if scheduling switched between client priorities and equal sharing.
    mutating func switchModeIfDue(bytesSent: Int, streamCount: Int) -> Bool {
        self.bytesSentInCurrentMode += bytesSent
        // Make each round-robin period long enough for every stream to send two packets.
        let shared = max(Self.minRoundRobinBytes, 2 * streamCount * QUICPacket.maxSize)
        guard
            self.bytesSentInCurrentMode >= shared
                * (self.isIgnoringPriorities ? 1 : Self.prioritizedBytesPerRoundRobinByte)
        else {
            return false
        }
        self.isIgnoringPriorities.toggle()
        self.bytesSentInCurrentMode = 0
        return true
    }
}
