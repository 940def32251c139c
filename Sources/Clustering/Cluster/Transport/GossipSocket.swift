import CLinux
import Glibc
import NIOCore
import NIOPosix

/// The gossip UDP socket, which reads through a NIO channel but writes with direct system calls.
///
/// A channel closes itself when the kernel rejects a single datagram, for example because one member's address has no
/// route. A failed system call affects only its datagram. Nothing is queued: a datagram that the kernel cannot accept
/// at once is dropped.
///
/// Confined to its event loop.
final class GossipSocket: @unchecked Sendable {
    typealias Datagram = (bytes: [UInt8], address: SocketAddress)

    /// Why the socket could not be opened.
    struct Failure: Error, CustomStringConvertible {
        let call: String
        let errno: CInt

        var description: String { "\(self.call): \(String(cString: strerror(self.errno)))" }
    }

    /// The address bound to, with its port.
    let localAddress: SocketAddress
    private let descriptor: CInt
    private var channel: (any Channel)?
    /// Whether the channel owns the descriptor, so that only it may close it.
    private var isOwnedByChannel = false
    private var isClosed = false

    /// The number of datagrams read in one event loop iteration.
    private static let datagramsPerRead: UInt = 64
    /// The receive buffer size per datagram; it exceeds the largest valid packet, so that oversized ones can be detected.
    private static let datagramBufferSize = 2_048
    /// The socket receive buffer size in bytes, enough to hold the gossip from all members during a one-second process
    /// stall.
    private static let receiveBufferSize: CInt = 1 << 20

    /// Opens and binds the socket, or throws ``Failure``.
    ///
    /// Port 0 picks an ephemeral port.
    init(binding address: SocketAddress) throws {
        let kind = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        let descriptor = socket(CInt(address.protocol.rawValue), kind, 0)
        guard descriptor >= 0 else { throw Failure(call: "socket", errno: Glibc.errno) }
        var no: CInt = 0
        var size = Self.receiveBufferSize
        let length = socklen_t(MemoryLayout<CInt>.size)
        if address.protocol == .inet6 {
            _ = setsockopt(descriptor, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &no, length)
        }
        _ = setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &size, length)
        guard address.withSockAddr({ bind(descriptor, $0, socklen_t($1)) }) == 0 else {
            let error = Glibc.errno
            Glibc.close(descriptor)
            throw Failure(call: "bind", errno: error)
        }
        self.descriptor = descriptor
        self.localAddress = Self.localAddress(of: descriptor) ?? address
    }

    deinit {
        if !self.isOwnedByChannel, !self.isClosed { Glibc.close(self.descriptor) }
    }

    /// Starts reading with the handler that `handler` creates, and transfers the descriptor to the channel.
    func startReading(
        on eventLoop: any EventLoop,
        _ handler: @escaping @Sendable () -> any ChannelHandler
    ) -> EventLoopFuture<Void> {
        self.isOwnedByChannel = true
        return DatagramBootstrap(group: eventLoop)
            .channelOption(.maxMessagesPerRead, value: Self.datagramsPerRead)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.datagramBufferSize))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(handler())
                }
            }
            .withBoundSocket(self.descriptor)
            .map { self.channel = $0 }
    }

    /// Sends datagrams, usually with one system call.
    ///
    /// - Returns: For each datagram, zero or the errno of its failure.
    func send(_ datagrams: [Datagram]) -> [CInt] {
        guard !self.isClosed, self.channel?.isActive ?? false else { return datagrams.map { _ in EBADF } }
        var memory: [UInt8] = []
        let offsets: [(address: Int, bytes: Int)] = datagrams.map { bytes, address in
            let start: Int = memory.count
            address.withSockAddr { memory += UnsafeRawBufferPointer(start: $0, count: $1) }
            defer { memory += bytes }
            return (start, memory.count)
        }
        var pieces: [clinux_bytes] = Array(repeating: clinux_bytes(), count: datagrams.count)
        var headers: [clinux_datagram] = Array(repeating: clinux_datagram(), count: datagrams.count)
        return memory.withUnsafeMutableBytes { memory in
            pieces.withUnsafeMutableBufferPointer { pieces in
                for (index, offset) in offsets.enumerated() {
                    pieces[index].start = memory.baseAddress?.advanced(by: offset.bytes)
                    pieces[index].count = UInt(datagrams[index].bytes.count)
                    headers[index].message.name = memory.baseAddress?.advanced(by: offset.address)
                    headers[index].message.name_length = UInt32(offset.bytes - offset.address)
                    headers[index].message.pieces = pieces.baseAddress?.advanced(by: index)
                    headers[index].message.piece_count = 1
                }
                return headers.withUnsafeMutableBufferPointer { self.send(headers: $0) }
            }
        }
    }

    private func send(headers: UnsafeMutableBufferPointer<clinux_datagram>) -> [CInt] {
        var errors: [CInt] = []
        while errors.count < headers.count {
            // The call stops before a datagram that fails, and reports its error only if that is the first.
            let sent: CInt = clinux_send(
                self.descriptor,
                headers.baseAddress?.advanced(by: errors.count),
                UInt32(headers.count - errors.count),
                CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)
            )
            if sent > 0 {
                errors += repeatElement(0, count: Int(sent))
            } else if Glibc.errno != EINTR {
                errors.append(Glibc.errno)
            }
        }
        return errors
    }

    func close() {
        guard !self.isClosed else { return }
        self.isClosed = true
        if !self.isOwnedByChannel { Glibc.close(self.descriptor) }
        self.channel?.close(promise: nil)
    }

    static func localAddress(of descriptor: CInt) -> SocketAddress? {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let result = withUnsafeMutablePointer(to: &storage) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &length) }
        }
        guard result == 0 else { return nil }
        let family = CInt(storage.ss_family)
        return withUnsafeBytes(of: &storage) { raw in
            switch family {
            case AF_INET: SocketAddress(raw.loadUnaligned(as: sockaddr_in.self))
            case AF_INET6: SocketAddress(raw.loadUnaligned(as: sockaddr_in6.self))
            default: nil
            }
        }
    }
}
