import Base
import Glibc
import NIOCore
import NIOPosix

/// Resolves the host of one connection.
///
/// SwiftNIO's default resolver looks up one name at a time, so a slow name would delay all others.
struct HostResolver: Resolver, Sendable {
    private let addresses: EventLoopFuture<[SocketAddress]>

    init(_ host: String, port: Int, on eventLoop: any EventLoop) {
        let promise: EventLoopPromise<[SocketAddress]> = eventLoop.makePromise()
        self.addresses = promise.futureResult
        if let literal = try? SocketAddress(ipAddress: host, port: port) {
            promise.succeed([literal])
            return
        }
        BlockingQueue.shared(for: host, maxThreads: 4).run {
            try BlockingHostResolver.addresses(of: host, port: port).map(Self.socketAddress)
        } completion: {
            promise.completeWith($0)
        }
    }

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        self.addresses.map { $0.filter { $0.protocol == .inet } }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        self.addresses.map { $0.filter { $0.protocol == .inet6 } }
    }

    /// Does nothing, because getaddrinfo(3) cannot be interrupted.
    func cancelQueries() {}

    private static func socketAddress(_ address: SocketAddressBytes) -> SocketAddress {
        address.withSockAddr { pointer, _ in
            let bytes = UnsafeRawPointer(pointer)
            return address.family == AF_INET6
                ? SocketAddress(bytes.loadUnaligned(as: sockaddr_in6.self))
                : SocketAddress(bytes.loadUnaligned(as: sockaddr_in.self))
        }
    }
}
