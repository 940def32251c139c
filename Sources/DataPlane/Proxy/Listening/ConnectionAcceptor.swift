/// Accepts connections on one listening socket and distributes them round-robin to the event loops.
protocol ConnectionAcceptor: Sendable {
    /// Whether the socket was closed by an error.
    var hasSocketFailed: Bool { get }

    /// The number of clients in the kernel's accept queue, or 0 if it is unknown.
    var backlogLength: Int { get }

    /// Stops accepting, leaving established connections open.
    ///
    /// `waitForEventLoops` waits for every event loop to run once.
    func close(waitForEventLoops: () async -> Void) async
}

extension ConnectionAcceptor {
    var backlogLength: Int { 0 }
}
