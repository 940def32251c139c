/// Decides when to PING a silent HTTP/2 backend and when to stop sending it new requests.
///
/// The connection is checked periodically while it has streams. PINGs are rationed because gRPC servers allow only two
/// while they have nothing to send, then one every five minutes, and otherwise close the connection.
struct HTTP2PingMonitor {
    enum Action: Equatable {
        case none
        case ping
        /// Open no new streams until the backend sends something.
        case markUnresponsive
    }

    /// The nanoseconds between two liveness checks of an HTTP/2 backend connection.
    static let checkInterval: UInt64 = 8_000_000_000
    private static let maxPingBurst = 2
    private static let minPingInterval: UInt64 = 330_000_000_000

    /// The number of liveness checks since data was last received from the backend.
    private var livenessChecksSinceLastData = 0
    /// The PINGs sent since the backend last sent anything other than a PING ACK.
    private var pingsSinceLastData = 0
    private var lastPingTime: UInt64 = 0

    mutating func dataReceived(isPingAck: Bool) {
        self.livenessChecksSinceLastData = 0
        if !isPingAck { self.pingsSinceLastData = 0 }
    }

    /// Runs a periodic liveness check.
    ///
    /// `expectsData` is true if the backend has something to respond to.
    mutating func checkLiveness(expectsData: Bool, now: UInt64) -> Action {
        guard expectsData else {
            self.livenessChecksSinceLastData = 0
            return .none
        }
        self.livenessChecksSinceLastData += 1
        switch self.livenessChecksSinceLastData {
        case 2:
            guard self.pingsSinceLastData < Self.maxPingBurst || now &- self.lastPingTime >= Self.minPingInterval else {
                self.livenessChecksSinceLastData = 1
                return .none
            }
            self.pingsSinceLastData += 1
            self.lastPingTime = now
            return .ping
        case 3: return .markUnresponsive
        default: return .none
        }
    }
}
