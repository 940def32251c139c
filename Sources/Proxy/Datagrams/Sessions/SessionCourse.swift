/// Counts a UDP session's datagrams and derives its state from them, without I/O.
struct UDPSessionProgress {
    /// Nanoseconds without a response after which a backend counts as silent.
    private static let silence: UInt64 = 3_000_000_000

    /// The number of responses expected per client datagram, or nil if unknown.
    private let responses: Int?
    private(set) var requests = 0
    private(set) var answers = 0
    /// Whether the client has sent again after a response, which shows that its address is not spoofed.
    private(set) var isProven = false
    /// When the client sent the oldest datagram that the current backend has not responded to, if any.
    private var waitsSince: UInt64?

    init(responses: Int?) {
        self.responses = responses
    }

    mutating func clientSent(_ count: Int, now: UInt64) {
        if self.waitsSince == nil { self.waitsSince = now }
        if self.answers > 0 { self.isProven = true }
        self.requests &+= count
    }

    mutating func backendSent(_ count: Int) {
        self.waitsSince = nil
        self.answers &+= count
    }

    /// Resets the silence timer when the session changes backend.
    mutating func leftBackend() { self.waitsSince = nil }

    /// Whether the backend has not responded for a while, which is normal for one-way traffic such as logs.
    func isBackendSilent(now: UInt64) -> Bool { self.waitsSince.map { now >= $0 &+ Self.silence } ?? false }

    /// Whether all expected responses have arrived.
    var isOver: Bool { self.missing == 0 }

    /// The number of responses still expected, or nil if unknown.
    var missing: Int? { self.responses.map { max(0, self.requests &* $0 &- self.answers) } }
}
