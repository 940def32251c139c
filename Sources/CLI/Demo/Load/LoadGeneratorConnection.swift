import HTTPWire
import NIOCore

/// A client's connection to a node: one GET request at a time.
final class LoadGeneratorConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let requestBytes = ByteBuffer(
        string: "GET / HTTP/1.1\r\nHost: demo\r\nUser-Agent: apus-demo\r\n\r\n"
    )
    private static let limits = HeadLimits(headerSize: 32 * 1024, headerCount: 100)
    /// How long the load generator waits for a node's response.
    private static let responseTimeout = TimeAmount.seconds(15)

    let nodeIndex: Int
    let nodeRestartGeneration: Int
    private let engine: LoadGeneratorEngine
    private let parser = HeadParser()
    private var receiveBuffer = ByteBuffer()
    private var context: ChannelHandlerContext?
    private var request: LoadGeneratorRequest?
    private var timeoutTask: Scheduled<Void>?
    private var idleSince = NIODeadline.now()

    init(engine: LoadGeneratorEngine, nodeIndex: Int, nodeGeneration: Int) {
        self.engine = engine
        self.nodeIndex = nodeIndex
        self.nodeRestartGeneration = nodeGeneration
    }

    /// Whether this idle connection can be reused.
    func isReusable(maxIdle: TimeAmount) -> Bool {
        context?.channel.isActive == true && request == nil && .now() - idleSince < maxIdle
    }

    /// Sends a request, and reports its outcome to the engine exactly once.
    func send(_ request: LoadGeneratorRequest) {
        self.request = request
        guard let context, context.channel.isActive else {
            failRequest()
            return
        }
        timeoutTask = context.eventLoop.assumeIsolated().scheduleTask(in: Self.responseTimeout) { self.close() }
        context.writeAndFlush(wrapOutboundOut(Self.requestBytes), promise: nil)
    }

    func close() {
        context?.close(promise: nil)
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
    }

    func channelInactive(context: ChannelHandlerContext) {
        if request == nil { engine.removeIdleConnection(self) } else { failRequest() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        receiveBuffer.writeBuffer(&bytes)
        let outcome = receiveBuffer.withUnsafeReadableBytes {
            parser.parseResponse($0, limits: Self.limits, requestMethod: .get)
        }
        switch outcome {
        case .incomplete: return
        case .failed: context.close(promise: nil)
        case .complete(let headLength):
            // Demo backends and nodes always send `Content-Length`, so treat anything else as a failure.
            guard let request, case .length(let length) = parser.response.framing, length <= 1 << 20 else {
                context.close(promise: nil)
                return
            }
            let whole = headLength + Int(length)
            guard receiveBuffer.readableBytes >= whole else { return }
            receiveBuffer.clear()
            timeoutTask?.cancel()
            self.request = nil
            idleSince = .now()
            engine.didReceiveResponse(
                self,
                status: parser.response.status,
                requestStartTime: request.startTime,
                keepAlive: parser.response.keepAlive
            )
        }
    }

    private func failRequest() {
        timeoutTask?.cancel()
        request = nil
        engine.connectionLost(self)
    }
}
