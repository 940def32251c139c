/// Accepts connections on one listening socket and distributes them round-robin to the event loops.
protocol ConnectionAcceptor: Sendable {
    /// Whether the socket was closed by an error.
    var isBroken: Bool { get }

    /// Stops accepting, leaving established connections open.
    ///
    /// `settle` waits for every event loop to run once.
    func close(settle: () async -> Void) async
}
