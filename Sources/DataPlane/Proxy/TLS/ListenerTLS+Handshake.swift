import ApusConfiguration
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import NIOSSL
import NIOTLS
import TLS

/// TLS setup for client connections.
///
/// The ClientHello is inspected here to select the protocol and certificate, since the TLS library does not use all of
/// it.
extension ListenerTLS {
    /// Returns a fatal TLS alert record.
    private static func fatalAlertRecord(_ alertCode: UInt8) -> ByteBuffer {
        ByteBuffer(bytes: [21, 3, 3, 0, 2, 2, alertCode])
    }
    /// The TLS alert sent when ALPN finds no common protocol (RFC 7301 section 3.2).
    private static let noApplicationProtocolAlert: UInt8 = 120
    /// The TLS alert sent when no certificate matches the SNI name (RFC 6066 section 3).
    private static let unrecognizedNameAlert: UInt8 = 112

    /// Appends a connection's TLS handlers to the pipeline.
    func addTLSHandlers(in pipeline: ChannelPipeline.SynchronousOperations) throws -> DownstreamTLSState {
        let snapshot = self.snapshot
        let tls = DownstreamTLSState(snapshot.makeTLSHandler(snapshot.context))
        let helloHandler: ClientHelloHandler = ClientHelloHandler { outcome, context in
            guard case .complete(let hello) = outcome else { return true }
            tls.serverName = hello.serverName
            return self.admitClientHello(hello, tls, snapshot, context)
        }
        helloHandler.tls = tls
        try pipeline.addHandler(helloHandler)
        try pipeline.addHandler(tls.handler)
        return tls
    }

    /// Inspects a ClientHello before the TLS library does.
    ///
    /// Returns false if the handshake was rejected.
    private func admitClientHello(
        _ hello: ClientHello,
        _ tls: DownstreamTLSState,
        _ snapshot: Snapshot,
        _ context: ChannelHandlerContext
    ) -> Bool {
        if self.issuedCertificates.awaitsALPNChallenge,
            hello.alpnProtocols == [IssuedCertificates.challengeALPNProtocol], let name = hello.serverName,
            let challengeContext = self.issuedCertificates.alpnChallengeContext(for: name)
        {
            do {
                let pipeline = context.pipeline.syncOperations
                try pipeline.addHandler(TLSALPNChallengeHandler(), position: .after(tls.handler))
                try tls.replaceHandler(to: NIOSSLServerHandler(context: challengeContext), in: context.channel)
                return true
            } catch { return false }
        }
        if !self.settings.passthroughPoolIndicesBySNI.isEmpty,
            let client = tls.handshakeDelegate as? ClientConnection,
            client.listener.current.passthroughPoolIndex(for: hello) != nil
        {
            return TCPProxyStream.takeOverForTLSPassthrough(client, after: hello, in: context)
        }
        if snapshot.domains != nil, self.holdIfCertificateIsMissing(hello, tls, snapshot, context) { return true }
        return self.selectCertificate(for: hello, tls, snapshot, context)
    }

    /// Requests an on-demand certificate if the client needs one, and returns whether the handshake waits for it.
    private func holdIfCertificateIsMissing(
        _ hello: ClientHello,
        _ tls: DownstreamTLSState,
        _ snapshot: Snapshot,
        _ context: ChannelHandlerContext
    ) -> Bool {
        guard let need = hello.serverName.flatMap({ self.orderNeeded(for: $0, in: snapshot) }),
            !hello.alpnProtocols.contains(IssuedCertificates.challengeALPNProtocol),
            !self.rejectsALPNProtocols(of: hello),
            let delegate = tls.handshakeDelegate
        else { return false }
        let handshakes: HeldHandshakes = self.issuedCertificates.domains.handshakes
        guard need.isBlocking else {
            handshakes.visit(need.name)
            return false
        }
        let handler: HeldHandshakeHandler = HeldHandshakeHandler(need.name, in: handshakes, delegate: delegate) {
            context in
            // The listener's certificates may have changed during the wait.
            let current: Snapshot = self.snapshot
            if current.context !== snapshot.context {
                do { try tls.replaceHandler(to: current.makeTLSHandler(current.context), in: context.channel) } catch {
                    return false
                }
            }
            return self.selectCertificate(for: hello, tls, current, context)
        }
        return handler.hold(after: context)
    }

    /// Prepares the TLS handler for a client's SNI name, and returns false if the handshake was rejected.
    private func selectCertificate(
        for hello: ClientHello,
        _ tls: DownstreamTLSState,
        _ snapshot: Snapshot,
        _ context: ChannelHandlerContext
    ) -> Bool {
        if snapshot.rejectsServerName(hello.serverName) {
            context.writeAndFlush(NIOAny(Self.fatalAlertRecord(Self.unrecognizedNameAlert)), promise: nil)
            tls.handshakeDelegate?.failHandshake(.unknownName)
            return false
        }
        if self.rejectsALPNProtocols(of: hello) {
            context.writeAndFlush(NIOAny(Self.fatalAlertRecord(Self.noApplicationProtocolAlert)), promise: nil)
            tls.handshakeDelegate?.failHandshake(.applicationProtocol)
            return false
        }
        let index = snapshot.selector?.certificateIndex(for: hello) ?? 0
        let onDemand: DomainCertificate? = hello.serverName.flatMap { snapshot.domains?.certificate(for: $0) }
        // Record the certificate that SNI selected, to detect requests for hosts that need another one (421). Skip
        // clients without SNI, which would get the same certificate on a new connection.
        if let name = hello.serverName {
            tls.serverCertificate = snapshot.selector.map {
                SNISelectedCertificate($0, index: index, domains: snapshot.domains, presented: onDemand)
            }
            tls.clientVerifier = snapshot.clientVerifiers?[name]
        }
        if let verifier = tls.clientVerifier {
            do {
                try tls.replaceHandler(
                    to: verifier.makeTLSHandler(for: self, snapshot, certificate: index),
                    in: context.channel
                )
                return true
            } catch {
                tls.handshakeDelegate?.failHandshake(.clientCertificate)
                return false
            }
        }
        guard let choice = snapshot.selector, onDemand == nil else { return true }
        if let other = snapshot.alternateKeyTypeContexts[index],
            index != choice.certificateIndex(forName: hello.serverName)
        {
            do { try tls.replaceHandler(to: snapshot.makeTLSHandler(other), in: context.channel) } catch {
                return false
            }
        }
        return true
    }

    /// Whether the client offers only ALPN protocols that the listener does not support.
    func rejectsALPNProtocols(of hello: ClientHello) -> Bool {
        let protocols = self.settings.alpnProtocols
        return !protocols.isEmpty && !hello.alpnProtocols.isEmpty
            && !hello.alpnProtocols.contains(where: protocols.contains)
    }
}

/// Closes an ACME TLS-ALPN-01 validation connection after its handshake.
///
/// It must serve no requests, because it bypasses the listener's client certificate check.
private final class TLSALPNChallengeHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {}

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent else {
            return context.fireUserInboundEventTriggered(event)
        }
        context.close(promise: nil)
    }
}
