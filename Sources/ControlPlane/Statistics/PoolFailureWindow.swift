package import Base

/// A pool's latest failed requests, over a window that grows until it holds enough of them to judge a quiet pool.
package struct PoolFailureWindow: BinaryPackable, Sendable, Equatable {
    /// The fewest failures that can be a problem.
    package static let minFailures: Int = 5
    /// The share of failed requests above which a pool has a problem.
    package static let maxFailureShare: Double = 0.05

    /// Tells members that the window is filled in; they may otherwise report a problem after a single failure.
    package var isMeasured: Bool = false
    /// The requests in the window; 0 unless more than ``maxFailureShare`` of them failed.
    package var requests: Int = 0
    package var failures: Int = 0
    /// Whether requests failed within the last minute, and none has ended since.
    package var endsWithFailure: Bool = false
    /// Whether a client found no backend within the last five minutes.
    package var hasRejectedClients: Bool = false
    /// The failed attempts at the current backends since startup, including those that a retry hid.
    package var failedAttempts: Int = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packBool(&isMeasured)
        packer.packInteger(&requests)
        packer.packInteger(&failures)
        packer.packBool(&endsWithFailure)
        packer.packBool(&hasRejectedClients)
        packer.packInteger(&failedAttempts)
    }
}

extension PoolReport {
    /// Returns the sum of two members' windows.
    func failureWindow(adding other: PoolReport) -> PoolFailureWindow {
        var sum: PoolFailureWindow = failureWindow
        sum.requests &+= other.failureWindow.requests
        sum.failures &+= other.failureWindow.failures
        sum.endsWithFailure = sum.endsWithFailure || other.failureWindow.endsWithFailure
        sum.hasRejectedClients = sum.hasRejectedClients || other.failureWindow.hasRejectedClients
        sum.failedAttempts &+= other.failureWindow.failedAttempts
        return sum
    }
}
