import ApusConfiguration
import Base
import Glibc
import NIOCore

/// A scripted UDP backend that records what it receives.
///
/// It runs on its own thread.
final class DatagramBackend: Sendable {
    /// A received datagram.
    struct Request: Sendable, Equatable {
        var text: String
        /// The source port, which is unique per UDP session.
        var port: Int
    }

    let name: String
    let requests = Monitor<[Request]>([])
    private let socket: DatagramSocket
    private let isStopped = Monitor(false)

    /// Creates a backend that replies to each datagram with the closure's results.
    init(
        _ name: String,
        at endpoint: Endpoint = .ip("127.0.0.1", port: 0),
        responses: @escaping @Sendable (String) throws -> [String]
    ) throws {
        self.name = name
        let socket = try DatagramSocket(at: endpoint)
        self.socket = socket
        let (requests, isStopped) = (self.requests, self.isStopped)
        startThread {
            while !isStopped.now {
                guard let (text, sender, size) = try? socket.receiveFrom(), !isStopped.now else { continue }
                let port = withUnsafeBytes(of: sender) { Int($0[2]) << 8 | Int($0[3]) }
                requests.update { $0.append(Request(text: text, port: port)) }
                for response in (try? responses(text)) ?? [] { socket.send(response, to: sender, size: size) }
            }
        }
    }

    /// A backend that replies with its name and the received text.
    static func echoing(_ name: String) throws -> DatagramBackend {
        try DatagramBackend(name) { ["\(name):\($0)"] }
    }

    /// Sends a datagram to the session with this port, without a request.
    func send(_ text: String, toPort port: Int) throws {
        let address = try TestSocket.address(.ip("127.0.0.1", port: port))
        _ = address.withSockAddr { sendto(self.socket.descriptor, text, text.utf8.count, 0, $0, socklen_t($1)) }
    }

    var port: Int { self.socket.port }

    /// The address in configuration syntax.
    var address: String { "127.0.0.1:\(self.port)" }

    /// Stops the thread.
    ///
    /// The port is released on deinit.
    func stop() {
        self.isStopped.update { $0 = true }
        // Wakes the thread, which waits for a datagram.
        if let own = try? DatagramSocket(to: .ip("127.0.0.1", port: self.port)) { try? own.send("") }
    }
}

/// Runs `body` against a node with a UDP listener `dns` and a pool `main`.
///
/// `listener` and `pool` take extra keys in YAML flow syntax.
func serveDatagrams<Result>(
    _ backends: DatagramBackend...,
    address: String = "127.0.0.1:0",
    listener: String = "",
    pool: String = "",
    rest: String = "",
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    defer { for backend in backends { backend.stop() } }
    let yaml = datagramConfiguration(backends, address: address, listener: listener, pool: pool)
    return try await serve(yaml: yaml + rest) { node in
        // Datagrams are lost before the node is ready.
        try await node.untilReady()
        return try await body(node)
    }
}

/// The configuration used by `serveDatagrams`.
func datagramConfiguration(
    _ backends: [DatagramBackend],
    address: String = "127.0.0.1:0",
    listener: String = "",
    pool: String = ""
) -> String {
    let list = backends.map { "{name: \($0.name), address: \"\($0.address)\"}" }.joined(separator: ", ")
    return """
        listeners:
          dns: {address: "\(address)", protocol: udp, pool: main\(listener.isEmpty ? "" : ", \(listener)")}
        pools:
          main: {backends: [\(list)]\(pool.isEmpty ? "" : ", \(pool)")}
        admin: {address: "127.0.0.1:0"}

        """
}

extension RunningNode {
    /// Waits until all event loops see a backend as up or down.
    func until(backend: String, isUp: Bool) async throws {
        try await self.until("apus_backend_up{pool=\"main\",backend=\"\(backend)\"}", is: isUp ? 1 : 0)
        // The event loops learn this after the node does. Another admin API request passes through all of them.
        _ = try await self.metric("apus_ready")
    }

    /// The UDP listener's port.
    var datagramPort: Int { if case .ip(_, let port) = self.endpoint("dns") { port } else { 0 } }

    /// Creates a client of the UDP listener.
    func datagramClient(at host: String = "127.0.0.1", from source: String? = nil) throws -> DatagramSocket {
        try DatagramSocket(to: .ip(host, port: self.datagramPort), from: source.map { .ip($0, port: 0) })
    }
}
