import NIOCore

/// Places for nodes whose port is known before they start, or which start a second time.
enum Loopback {
    /// An address of one test's own: on 127.0.0.1 another test's client may be given a free port before a node takes it.
    static func host() -> String {
        "127.\(Int.random(in: 1...254)).\(Int.random(in: 0...255)).\(Int.random(in: 1...254))"
    }

    /// A port that nobody listens on.
    static func freePort() async throws -> Int {
        let wire = try await Wire.open()
        let port = wire.address.port ?? 0
        try await wire.close()
        return port
    }
}
