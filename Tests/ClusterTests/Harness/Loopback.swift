import NIOCore

/// Addresses for nodes that restart or whose port must be known in advance.
enum Loopback {
    /// A loopback address reserved for one test.
    ///
    /// On 127.0.0.1, another test's client could take the port first.
    static func host() -> String {
        "127.\(Int.random(in: 1...254)).\(Int.random(in: 0...255)).\(Int.random(in: 1...254))"
    }

    /// A port that nobody listens on.
    static func freePort() async throws -> Int {
        let wire = try await RecordingUDPRelay.open()
        let port = wire.address.port ?? 0
        try await wire.close()
        return port
    }
}
