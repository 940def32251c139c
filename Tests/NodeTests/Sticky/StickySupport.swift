import ApusConfiguration

@testable import Harness

/// Backends `b0`, `b1` and so on for a sticky pool, each responding with its name.
struct StickyBackends: Sendable {
    let backends: [Backend]

    init(_ count: Int, response: @escaping @Sendable (String, Message) -> String = { name, _ in RawResponse.ok(name) })
        throws
    {
        backends = try (0..<count).map { number in
            try Backend { connection in
                while let request = try connection.request() { try connection.send(response("b\(number)", request)) }
            }
        }
    }

    /// The YAML backend list, with extra keys by index.
    func list(_ keys: [Int: String] = [:]) -> String {
        backends.enumerated().map { number, backend in
            "{name: b\(number), address: \"\(backend.address)\"\(keys[number].map { ", " + $0 } ?? "")}"
        }.joined(separator: ", ")
    }

    /// A whole configuration.
    func yaml(_ sticky: String, pool: String = "", keys: [Int: String] = [:], listener: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main\(listener)}
        admin: {address: "127.0.0.1:0"}
        pools:
          main: {backends: [\(list(keys))], passive_health: off, sticky: \(sticky)\(pool)}
        """
    }
}

extension RunningNode {
    /// The value of the sticky request metric for a result.
    func sessions(_ result: String) async throws -> Int {
        try await metric("apus_sticky_requests_total{pool=\"main\",result=\"\(result)\"}")
    }
}
