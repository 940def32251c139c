import ApusConfiguration
import Base
import Glibc
import NIOCore

/// A listening socket in this network namespace, as `/proc/net/tcp` lists it.
struct LocalTCPListener {
    /// The bound address, which may be a wildcard.
    let endpoint: Endpoint
    let user: uid_t

    /// Finds the socket that accepts connections to an address of this host.
    init?(accepting endpoint: Endpoint) {
        guard case .ip(let text, let port) = endpoint, let address = try? SocketAddress(ipAddress: text, port: port),
            let canonical = address.ipAddress,
            endpoint.isLocalOnly
                || (try? System.enumerateDevices())?.contains(where: { $0.address?.ipAddress == canonical }) == true
        else { return nil }
        let sockets: [(address: String, user: uid_t)] =
            Self.sockets(on: port, AF_INET) + Self.sockets(on: port, AF_INET6)
        for candidate in [canonical] + (address.protocol == .inet ? ["0.0.0.0"] : []) + ["::"] {
            guard let socket = sockets.first(where: { $0.address == candidate }) else { continue }
            (self.endpoint, self.user) = (.ip(candidate, port: port), socket.user)
            return
        }
        return nil
    }

    private static func sockets(on port: Int, _ family: CInt) -> [(address: String, user: uid_t)] {
        guard let file = fopen(family == AF_INET ? "/proc/net/tcp" : "/proc/net/tcp6", "re") else { return [] }
        defer { fclose(file) }
        var found: [(address: String, user: uid_t)] = []
        var line: [CChar] = [CChar](repeating: 0, count: 512)
        _ = fgets(&line, CInt(line.count), file)
        while fgets(&line, CInt(line.count), file) != nil {
            let columns: [Substring] = Self.string(line).split(separator: " ")
            // Listening sockets, whose state is 0A, precede what may be millions of connections.
            guard columns.count > 7, columns[3] == "0A" else { break }
            let local: [Substring] = columns[1].split(separator: ":")
            guard local.count == 2, Int(local[1], radix: 16) == port, let user = uid_t(columns[7]) else { continue }
            // The address consists of 32-bit words in the host's byte order.
            let words: [UInt32] = (0..<4).map { UInt32(local[0].dropFirst(8 * $0).prefix(8), radix: 16) ?? 0 }
            var text: [CChar] = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            if inet_ntop(family, words, &text, socklen_t(text.count)) != nil { found.append((Self.string(text), user)) }
        }
        return found
    }

    private static func string(_ characters: [CChar]) -> String {
        String(decoding: characters.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }
}
