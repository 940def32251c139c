import ApusConfiguration
import Base
import Discovery
import Glibc
import NIOCore

/// A fake resolver configured in /etc/hosts format.
///
/// Lines such as `SRV _http._tcp.app 10 1 8000 one.app` are SRV records. A `SILENT` line simulates unresponsive name
/// servers.
final class HostsFile: NameResolver {
    private let lines: Monitor<[[String]]>

    init(text: String) { lines = Monitor(Self.lines(text)) }

    /// Changes the file.
    func set(_ text: String) { lines.update { $0 = Self.lines(text) } }

    private static func lines(_ text: String) -> [[String]] {
        text.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
    }

    private var isSilent: Bool { lines.now.contains(["SILENT"]) }

    /// The addresses of a host in the order of the lines.
    func addresses(of name: String) async -> DiscoveryResult<ScopedIPAddress> {
        if isSilent { return .failed(reason: "no answer") }
        let found = lines.now.filter { $0.dropFirst().contains(name) }.compactMap { ScopedIPAddress($0[0]) }
        return found.isEmpty ? .none(reason: "no line", lifetime: .zero) : .found(found, lifetime: .zero)
    }

    func srvRecords(of name: String) async -> DiscoveryResult<SRVRecord> {
        if isSilent { return .failed(reason: "no answer") }
        let found = lines.now.filter { $0.count == 6 && $0[0] == "SRV" && $0[1] == name }.map { line in
            SRVRecord(
                target: line[5],
                port: Int(line[4]) ?? 0,
                priority: Int(line[2]) ?? 0,
                weight: Int(line[3]) ?? 0
            )
        }
        return found.isEmpty ? .none(reason: "no line", lifetime: .zero) : .found(found, lifetime: .zero)
    }
}

/// A local address with no server, reserved for the lifetime of this object.
final class DeadAddress {
    private let descriptor: CInt
    private var waiting: [CInt] = []

    /// Refuses connections.
    init(_ host: String, port: Int) throws {
        descriptor = try TestSocket.bind(.ip(host, port: port))
    }

    /// Drops connection attempts, like a firewall.
    convenience init(silent host: String, port: Int) throws {
        try self.init(host, port: port)
        guard listen(descriptor, 0) == 0 else { throw WireError.system("listen", errno) }
        let address = try TestSocket.address(.ip(host, port: port))
        // Once the queue is full, the kernel drops further attempts.
        for _ in 0..<3 {
            let socket = try TestSocket.make(for: address)
            waiting.append(socket)
            _ = fcntl(socket, F_SETFL, O_NONBLOCK)
            _ = address.withSockAddr { connect(socket, $0, socklen_t($1)) }
        }
    }

    deinit { for socket in waiting + [descriptor] { close(socket) } }
}
