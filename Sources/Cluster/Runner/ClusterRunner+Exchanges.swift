import Gossip
import Logging
import NIOCore

/// Exchanges over TCP: requests to other members, and responses to theirs.
extension ClusterRunner {
    /// Sends a request to another member, and reports the result to the gossip machine.
    func startExchange(_ id: UInt64, with address: PeerAddress, _ payload: [UInt8]) {
        let end = GossipEvent.exchangeEnded(id: id, response: nil, sender: nil)
        // The unspecified address is a placeholder for seeds that are not known yet (``SeedTable``).
        guard !address.isUnspecified, self.lifecycle != .closed,
            let (request, messageID) = self.sealer.sealRequest(payload)
        else {
            return self.dispatch(end)
        }
        let didStart = self.client.startExchange(
            to: address.socketAddress,
            request: request,
            precheck: { [weak self] in self?.opener.validateFrameHeader($0, as: .response, respondingTo: messageID) },
            completion: { [weak self] in
                self?.handleExchangeOutcome(id, messageID, address, $0, requestSize: request.count)
            }
        )
        if !didStart {
            self.traffic.count(.out, .tcp, .failed, bytes: request.count)
            self.dispatch(end)
        }
    }

    private func handleExchangeOutcome(
        _ id: UInt64,
        _ messageID: SealedMessageID,
        _ address: PeerAddress,
        _ end: OutboundExchange.Outcome,
        requestSize: Int
    ) {
        let reply = self.response(of: end, to: messageID, from: address, requestSize: requestSize)
        switch end {
        // The drop reason has already been recorded.
        case .responded, .dropped: if reply != nil { self.recordSeedContact(nil, at: address) }
        case .noResponse: self.recordSeedContact(.noResponse, at: address)
        case .timeout(isConnected: true): self.recordSeedContact(.timedOut, at: address)
        case .failed, .timeout: self.recordSeedContact(.unreachable, at: address)
        }
        self.dispatch(.exchangeEnded(id: id, response: reply?.payload, sender: reply?.sender))
    }

    /// Decrypts an exchange's response and counts the traffic.
    ///
    /// Returns nil if there is no valid response.
    func response(
        of end: OutboundExchange.Outcome,
        to messageID: SealedMessageID,
        from address: PeerAddress,
        requestSize: Int
    ) -> (payload: [UInt8], sender: MemberIdentity)? {
        var reply: (payload: [UInt8], sender: MemberIdentity)?
        switch end {
        case .responded(let frame):
            self.traffic.count(.out, .tcp, .sent, bytes: requestSize)
            let opening = self.opener.openResponse(frame, to: messageID)
            if case .opened(let payload, _, let messageID) = opening {
                self.traffic.count(.in, .tcp, .accepted, bytes: frame.count)
                self.recordMessage(messageID.sender)
                if messageID.sender != self.localIdentity { self.missingResponseCounts = [:] }
                reply = (payload, messageID.sender)
            } else if let reason = opening.dropReason {
                self.drop(reason, .tcp, source: address, bytes: frame.count)
            }
        case .dropped(let reason, let bytes):
            self.traffic.count(.out, .tcp, .sent, bytes: requestSize)
            self.drop(reason, .tcp, source: address, bytes: bytes)
        case .failed:
            self.traffic.count(.out, .tcp, .failed, bytes: requestSize)
        case .noResponse:
            self.traffic.count(.out, .tcp, .failed, bytes: requestSize)
            self.recordMissingResponse(by: address)
        case .timeout:
            self.traffic.count(.out, .tcp, .timeout, bytes: requestSize)
        }
        return reply
    }

    /// Warns that a member accepts requests but never responds, probably because it cannot decrypt them.
    ///
    /// Logged once until a member responds, and not for the first request, since the other node may still be starting.
    private func recordMissingResponse(by address: PeerAddress) {
        guard !self.isJoined || self.isAlone else { return }
        self.missingResponseCounts[address, default: 0] += 1
        guard self.missingResponseCounts[address] == 2, self.missingResponseCounts.values.count(where: { $0 >= 2 }) == 1
        else {
            return
        }
        self.logger.warning(
            """
            a member closes connections without responding: this node has a different key (cluster.key_file) or \
            cluster name (cluster.name)
            """,
            metadata: [
                "address": "\(address.displayString)", "key_id": "\(self.sealer.keyID?.description ?? "none")",
                "cluster": "\(self.settings.clusterName)",
            ]
        )
    }

    /// The timeout for inbound gossip TCP connections.
    ///
    /// It exceeds the client's usual timeout, so that the client closes first.
    var inboundConnectionTimeout: TimeAmount { TimeAmount(self.settings.gossip.exchangeTimeout * 2) }

    /// Creates the server that handles other members' requests; all of it runs on the event loop, so nothing may block.
    ///
    /// A connection may outlive the runner for a moment; it is then closed without a response.
    func makeTCPServer() -> GossipTCPServer {
        GossipTCPServer(
            callbacks: GossipTCPServer.Callbacks(
                precheck: { [weak self] in self?.opener.validateFrameHeader($0, as: .request, respondingTo: nil) },
                respond: { [weak self] in self?.response($0, from: $1.flatMap { PeerAddress($0) }) },
                onRequestDropped: { [weak self] reason, source, bytes in
                    self?.drop(reason, .tcp, source: source.flatMap { PeerAddress($0) }, bytes: bytes)
                },
                onConnectionFailed: { [weak self] outcome, source, bytes in
                    self?.connectionEnded(outcome, source: source.flatMap { PeerAddress($0) }, bytes: bytes)
                },
                onResponseWritten: { [weak self] isWritten, bytes in
                    self?.traffic.count(.out, .tcp, isWritten ? .sent : .failed, bytes: bytes)
                }
            ),
            maxFrameSize: PacketSealer.maxFrameSize(maxTransfer: self.settings.gossip.maxTransferBytes),
            timeout: self.inboundConnectionTimeout,
            eventLoop: self.eventLoop
        )
    }

    private func response(_ frame: [UInt8], from source: PeerAddress?) -> [UInt8]? {
        guard self.lifecycle == .running || self.lifecycle == .left else { return nil }
        let opening = self.opener.openRequest(frame)
        guard case .opened(let payload, _, let messageID) = opening else {
            if let reason = opening.dropReason { self.drop(reason, .tcp, source: source, bytes: frame.count) }
            return nil
        }
        self.traffic.count(.in, .tcp, .accepted, bytes: frame.count)
        self.recordMessage(messageID.sender)
        if let question = PeerQuery.request(in: payload) { return self.respondToPeerQuery(question, of: messageID) }
        guard
            let (reply, effects) = self.machine?.respond(
                now: self.gossipTime,
                request: payload,
                sender: messageID.sender,
                lookUp: self.hooks.localLookupResult,
                certificates: { self.respondToCertificateRequest($0, of: messageID.sender.name) }
            )
        else { return nil }
        // Encrypt the response before executing the effects, since one of them may give this node a new epoch.
        let sealed = reply.flatMap { self.sealer.sealResponse($0, to: messageID) }
        self.perform(effects)
        return sealed
    }

    private func connectionEnded(_ outcome: TrafficCounters.Outcome, source: PeerAddress?, bytes: Int) {
        self.traffic.count(.in, .tcp, outcome, bytes: bytes)
        // A connection without any bytes is usually a port check, and is not logged.
        guard outcome != .failed || bytes > 0 else { return }
        self.log.write(
            .connection(outcome),
            .warning,
            "cluster connection closed without a complete request",
            ["outcome": "\(outcome.name)", "source": "\(source?.displayString ?? "unknown")"],
            now: self.now
        )
    }
}
