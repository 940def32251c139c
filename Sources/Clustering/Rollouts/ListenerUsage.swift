package import Base

/// How much a listening address is used; clients of a closed listener appear in no failure count.
package struct ListenerUsage: BinaryPackable, Sendable, Equatable {
    /// The recent requests and connections from which a listener counts as busy.
    private static let busyCount: Int = 20

    package var name: String = ""
    package var address: String = ""
    package var isUDP: Bool = false
    /// The number of HTTP requests, TCP connections or UDP sessions that began.
    package var count: Int = 0
    /// The open WebSockets, TCP connections or UDP sessions, each of which may carry any amount of traffic.
    package var openConnections: Int = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&name)
        packer.packString(&address)
        packer.packBool(&isUDP)
        packer.packInteger(&count)
        packer.packInteger(&openConnections)
    }

    private var socket: String { "\(isUDP ? "udp" : "tcp") \(address)" }
    private var port: String { "\(isUDP ? "udp" : "tcp") \(address.split(separator: ":").last ?? "")" }

    /// Returns the usage between two samples.
    package static func difference(from earlier: [Self], to later: [Self]) -> [Self] {
        let counts: [String: Int] = Dictionary(earlier.map { ($0.socket, $0.count) }, uniquingKeysWith: max)
        return later.map { listener in
            var listener: Self = listener
            listener.count = max(0, listener.count - counts[listener.socket, default: 0])
            return listener
        }
    }

    /// Returns the busy listeners that were closed, unless a new listener on the same port receives clients.
    static func lost(from before: [Self], to now: [Self]) -> [Self] {
        let (old, open): (Set<String>, Set<String>) = (Set(before.map(\.socket)), Set(now.map(\.socket)))
        let movedPorts: Set<String> = Set(now.filter { !old.contains($0.socket) && $0.count > 0 }.map(\.port))
        return before.filter {
            ($0.count >= busyCount || $0.openConnections > 0) && !open.contains($0.socket)
                && !movedPorts.contains($0.port)
        }
    }
}
