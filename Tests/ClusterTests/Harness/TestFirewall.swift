import Glibc
import NIOCore
import NIOPosix

@testable import Cluster

/// A TCP relay that can break its connections.
final class TestFirewall: @unchecked Sendable {
    enum Fault: CaseIterable {
        /// The kernel discards the client's packets without acknowledging them.
        case dropPackets
        /// Requests are acknowledged and then discarded.
        case dropRequests
        /// Requests arrive, and their responses are discarded.
        case dropResponses
        /// The next request ends the connection, as after a reboot.
        case closeAtRequest
        /// The next request arrives, and its response ends the connection.
        case closeAtResponse
        /// Requests wait for ``TestFirewall/release()``.
        case holdRequests
    }

    /// How many connections clients have opened and closed.
    let record = Watched(FixedReplyServer.Record())
    /// How many reads were held back.
    let held = Watched(0)
    /// How many connections clients have reset.
    let resets = Watched(0)
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    private var listener: (any Channel)?
    private var links: [Link] = []
    private var faultOfNewConnections: Fault?

    private final class Link: @unchecked Sendable {
        let front: any Channel
        var back: (any Channel)?
        var fault: Fault?
        var heldBytes = ByteBuffer()

        init(front: any Channel) { self.front = front }
    }

    /// Listens at a port that the kernel chooses.
    func open(to target: ClusterSettings.Seed) async throws -> SocketAddress {
        let listener = try await ServerBootstrap(group: self.loop)
            .childChannelOption(.autoRead, value: false)
            .childChannelInitializer { self.connect($0, to: target) }
            .bind(host: "127.0.0.1", port: 0).get()
        self.listener = listener
        guard let address = listener.localAddress else { throw ChannelError.unknownLocalAddress }
        return address
    }

    /// Applies a fault to the connections that exist now.
    func inject(_ fault: Fault) async throws {
        for link in try await self.loop.submit({ self.links }).get() {
            try await self.loop.submit { link.fault = fault }.get()
            do {
                if fault == .dropPackets { try await Self.dropPackets(of: link.front) }
            } catch {
                // The client may close a surplus connection at any time.
                if link.front.isActive { throw error }
            }
        }
    }

    func injectIntoNewConnections(_ fault: Fault) async throws {
        try await self.loop.submit { self.faultOfNewConnections = fault }.get()
    }

    /// Refuses new connections from now on.
    func stopListening() async throws { try await self.listener?.close() }

    /// Delivers the held requests, even if their clients have gone, and waits until the member has dealt with them.
    func release() async throws {
        for link in try await self.loop.submit({ self.links.filter { $0.heldBytes.readableBytes > 0 } }).get() {
            try await link.back?.writeAndFlush(link.heldBytes)
            try? await link.back?.close(mode: .output)
            try await link.back?.closeFuture.get()
        }
    }

    func close() async {
        let links = (try? await self.loop.submit { self.links }.get()) ?? []
        for channel in [self.listener] + links.flatMap({ [$0.front, $0.back] }) { try? await channel?.close() }
    }

    /// Attaches a socket filter whose only instruction is `BPF_RET | BPF_K` with a length of 0.
    private static func dropPackets(of channel: any Channel) async throws {
        let instruction = UnsafeMutablePointer<(UInt16, UInt16, UInt32)>.allocate(capacity: 1)
        defer { instruction.deallocate() }
        instruction.initialize(to: (0x06, 0, 0))
        guard let socket = channel as? any SocketOptionProvider else { throw ChannelError.operationUnsupported }
        let program: (count: UInt16, address: UInt) = (1, UInt(bitPattern: instruction))
        let (level, name) = (SocketOptionLevel(SOL_SOCKET), SocketOptionName(SO_ATTACH_FILTER))
        try await socket.unsafeSetSocketOption(level: level, name: name, value: program).get()
    }

    private func connect(_ front: any Channel, to target: ClusterSettings.Seed) -> EventLoopFuture<Void> {
        let link = Link(front: front)
        link.fault = self.faultOfNewConnections
        self.links.append(link)
        self.record.change { $0.opened += 1 }
        front.closeFuture.whenComplete { _ in
            self.record.change { $0.closed += 1 }
            if link.fault == nil { link.back?.close(promise: nil) }
        }
        let back = ClientBootstrap(group: self.loop).channelInitializer { back in
            link.back = back
            back.closeFuture.whenComplete { _ in if link.fault == nil { front.close(promise: nil) } }
            return back.eventLoop.makeCompletedFuture {
                let requests = Reader(onReset: { self.resets.change { $0 += 1 } }) { self.forwardRequest($0, link) }
                try front.pipeline.syncOperations.addHandler(requests)
                try back.pipeline.syncOperations.addHandler(Reader(onRead: { self.forwardResponse($0, link) }))
            }
        }
        return back.connect(host: target.host, port: target.port).flatMap { _ in
            front.setOption(.autoRead, value: true)
        }
    }

    private func forwardRequest(_ bytes: ByteBuffer, _ link: Link) {
        switch link.fault {
        case .dropPackets, .dropRequests: break
        case .closeAtRequest: link.front.close(promise: nil)
        case .holdRequests:
            link.heldBytes.writeImmutableBuffer(bytes)
            self.held.change { $0 += 1 }
        case .dropResponses, .closeAtResponse, nil: link.back?.writeAndFlush(bytes, promise: nil)
        }
    }

    private func forwardResponse(_ bytes: ByteBuffer, _ link: Link) {
        if link.fault == nil { link.front.writeAndFlush(bytes, promise: nil) }
        if link.fault == .closeAtResponse { link.front.close(promise: nil) }
    }

    private final class Reader: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let onReset: () -> Void
        private let onRead: (ByteBuffer) -> Void

        init(onReset: @escaping () -> Void = {}, onRead: @escaping (ByteBuffer) -> Void) {
            (self.onReset, self.onRead) = (onReset, onRead)
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) { self.onRead(self.unwrapInboundIn(data)) }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            if (error as? IOError)?.errnoCode == ECONNRESET { self.onReset() }
            context.close(promise: nil)
        }
    }
}
