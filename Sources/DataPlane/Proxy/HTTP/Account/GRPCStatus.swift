import Routing

enum GRPCStatus {
    /// Returns the name of a gRPC status that is a server error, or nil for success and client errors.
    static func serverErrorName(_ status: Int) -> StaticString? {
        switch status {
        case 2: "UNKNOWN"
        case 4: "DEADLINE_EXCEEDED"
        case 12: "UNIMPLEMENTED"
        case 13: "INTERNAL"
        case 14: "UNAVAILABLE"
        case 15: "DATA_LOSS"
        default: nil
        }
    }

    /// Returns 429 for RESOURCE_EXHAUSTED, and 400 for the other client errors.
    static func httpStatus(ofClientError status: Int) -> Int { status == 8 ? 429 : 400 }
}

extension Exchange {
    /// The gRPC status for a local error.
    ///
    /// An idle timeout is UNAVAILABLE, after which clients reconnect; DEADLINE_EXCEEDED would end a watch for good.
    func grpcStatus(for reason: LocalResponseReason) -> Int {
        self.extras?.hasIdleTimedOut == true ? 14 : reason.grpcStatus
    }
}
