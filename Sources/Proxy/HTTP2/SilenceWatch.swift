/// Decides when to PING a silent HTTP/2 backend and when to stop sending it new requests.
///
/// The connection is checked periodically while it has streams. PINGs are rationed because gRPC servers allow only two
/// while they have nothing to send, then one every five minutes, and otherwise close the connection.
struct HTTP2PingMonitor {
    enum Action: Equatable {
        case none
        case ask
        /// Open no new streams until the backend sends something.
        case giveUp
    }

    /// Nanoseconds between two checks.
    static let time: UInt64 = 8_000_000_000
    private static let questionsAtOnce = 2
    private static let questionSpacing: UInt64 = 330_000_000_000

    /// Checks since the backend last sent anything.
    private var looks = 0
    /// The PINGs sent since the backend last sent anything other than a PING ACK.
    private var questions = 0
    private var askedAt: UInt64 = 0

    mutating func heard(isAnswer: Bool) {
        self.looks = 0
        if !isAnswer { self.questions = 0 }
    }

    /// Runs a periodic check.
    ///
    /// `expectsData` is true if the backend has something to respond to.
    mutating func look(isAwaited: Bool, now: UInt64) -> Action {
        guard isAwaited else {
            self.looks = 0
            return .none
        }
        self.looks += 1
        switch self.looks {
        case 2:
            guard self.questions < Self.questionsAtOnce || now &- self.askedAt >= Self.questionSpacing else {
                self.looks = 1
                return .none
            }
            self.questions += 1
            self.askedAt = now
            return .ask
        case 3: return .giveUp
        default: return .none
        }
    }
}
