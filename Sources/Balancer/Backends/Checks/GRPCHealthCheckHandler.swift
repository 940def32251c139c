import NIOCore

/// Wraps a health check request in a gRPC call and translates SERVING into a plain 200 response.
///
/// Confined to its event loop.
final class GRPCHealthCheckHandler: ChannelDuplexHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let authority: String
    private var codec = GRPCHealthCodec()
    private var hasResult = false

    init(authority: String) { self.authority = authority }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var message = self.unwrapOutboundIn(data)
        var request = ByteBuffer(
            string: "POST /grpc.health.v1.Health/Check HTTP/1.1\r\nHost: \(self.authority)\r\nUser-Agent: apus\r\n"
                + "Content-Type: application/grpc\r\nContent-Length: \(message.readableBytes)\r\n\r\n"
        )
        request.writeBuffer(&message)
        context.write(self.wrapOutboundOut(request), promise: promise)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.hasResult, let outcome = self.codec.read(self.unwrapInboundIn(data)) else { return }
        self.hasResult = true
        switch outcome {
        case .serving:
            let response = ByteBuffer(string: "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
            context.fireChannelRead(self.wrapInboundOut(response))
        case .failed(let text): context.fireErrorCaught(HealthCheckError(message: text))
        }
    }
}
