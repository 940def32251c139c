import HTTPWire
import NIOCore

/// Serves GET requests on one connection, one at a time.
final class DemoBackendHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let limits = HeadLimits(headerSize: 32 * 1024, headerCount: 100)

    private let backendName: String
    private let simulator: DemoBackendSimulator
    private let parser = HeadParser()
    private var receiveBuffer = ByteBuffer()
    private var isResponding = false

    init(name: String, simulator: DemoBackendSimulator) {
        self.backendName = name
        self.simulator = simulator
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        receiveBuffer.writeBuffer(&bytes)
        parseNextRequest(context)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    private func parseNextRequest(_ context: ChannelHandlerContext) {
        guard !isResponding, receiveBuffer.readableBytes > 0 else { return }
        var isHealthCheck = false
        let outcome = receiveBuffer.withUnsafeReadableBytes { bytes in
            let outcome = parser.parseRequest(bytes, limits: Self.limits)
            if case .complete = outcome {
                isHealthCheck = parser.request.path.slice(of: bytes).elementsEqual("/health".utf8)
            }
            return outcome
        }
        switch outcome {
        case .incomplete: return
        case .failed: context.close(promise: nil)
        case .complete(let length):
            // The demo's requests have no body, so reject any that does.
            guard case .none = parser.request.framing else {
                context.close(promise: nil)
                return
            }
            receiveBuffer.moveReaderIndex(forwardBy: length)
            receiveBuffer.discardReadBytes()
            handleRequest(context, isHealthCheck: isHealthCheck, keepAlive: parser.request.keepAlive)
        }
    }

    private func handleRequest(_ context: ChannelHandlerContext, isHealthCheck: Bool, keepAlive: Bool) {
        let now = NIODeadline.now()
        let reaction =
            isHealthCheck
            ? simulator.healthCheckResponse(now: now)
            : simulator.beginRequest(now: now, relativeCost: .random(in: 0...1))
        isResponding = true
        switch reaction {
        case .hangUp:
            simulator.endRequest()
            context.close(promise: nil)
        case .respond(let status, let delay) where delay == .zero:
            if !isHealthCheck { simulator.endRequest() }
            respond(context, status: status, keepAlive: keepAlive)
        case .respond(let status, let delay):
            context.eventLoop.assumeIsolated().scheduleTask(in: delay) {
                self.simulator.endRequest()
                self.respond(context, status: status, keepAlive: keepAlive)
            }
        }
    }

    private func respond(_ context: ChannelHandlerContext, status: Int, keepAlive: Bool) {
        isResponding = false
        guard context.channel.isActive else { return }
        let body = "\(backendName)\n"
        let reason = status == 200 ? "OK" : "Service Unavailable"
        let connection = keepAlive ? "" : "Connection: close\r\n"
        let head = "HTTP/1.1 \(status) \(reason)\r\nContent-Length: \(body.utf8.count)\r\n\(connection)\r\n"
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: head + body)), promise: nil)
        if keepAlive {
            parseNextRequest(context)
        } else {
            context.close(promise: nil)
        }
    }
}
