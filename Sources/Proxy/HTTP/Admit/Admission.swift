import Backends
import Certificates
import HTTPWire
import Routing

/// The phase "admit": finds out whether a request came the right way, and whether a limit refuses it.
enum Admission {
    /// What the limits have decided about a request.
    struct Verdict {
        /// Nil for a request that is let in.
        var refusal: Refusal?
        /// Limits that cannot tell yet for whom they count the request, since that depends on what its client has yet to prove.
        var postponed: [RequestLimit] = []
        /// Slots that the request has until its end, also when it is refused.
        var slots = RequestSlots()
        /// Whom the request may count against, by each rule of `ban`.
        var suspects: [Suspect] = []
    }

    /// Asks the limits that every request of a listener has to pass.
    ///
    /// The parameters are those of ``ask(_:about:awaiting:isFront:now:)``.
    static func ask(
        _ gate: RequestGate,
        about request: RequestView,
        awaiting names: FieldNames?,
        isFront: Bool,
        now: UInt64
    ) -> Verdict {
        var verdict = self.ask(gate.limits, about: request, awaiting: names, isFront: isFront, now: now)
        for slots in gate.slots where verdict.refusal == nil {
            if !verdict.slots.acquire(from: slots) { verdict.refusal = Refusal(.requestLimit) }
        }
        return verdict
    }

    /// Asks limits on clients one after another, until one refuses the request.
    ///
    /// - Parameters:
    ///   - limits: The limits.
    ///   - request: The request.
    ///   - names: Fields that a proof may bring yet; limits whose key needs one of them are postponed.
    ///   - isFront: Whether what stands before the node speaks for itself, as with its health checks: that is no client.
    ///   - now: The time.
    /// - Returns: What they have decided.
    static func ask(
        _ limits: [RequestLimit],
        about request: RequestView,
        awaiting names: FieldNames?,
        isFront: Bool,
        now: UInt64
    ) -> Verdict {
        var verdict = Verdict()
        for limit in limits where verdict.refusal == nil {
            if let names, limit.needs(names, of: request) {
                verdict.postponed.append(limit)
                continue
            }
            switch limit {
            case .rate(let limiter):
                guard let wait = limiter.wait(for: request, now: now) else { continue }
                // Rounded up to whole seconds, since a client that comes a moment early is refused again.
                verdict.refusal = Refusal(.rateLimited, retryAfter: Int(clamping: wait / 1_000_000_000 + 1))
            case .clients(let limiter):
                guard !isFront else { continue }
                switch limiter.enter(request) {
                case .free: break
                case .counted(let connection): verdict.slots.add(connection)
                case .refused(let reason): verdict.refusal = Refusal(reason)
                }
            case .ban(let rule):
                guard !isFront, let suspect = rule.suspect(in: request) else { continue }
                if suspect.isBanned { verdict.refusal = Refusal(.banned) } else { verdict.suspects.append(suspect) }
            }
        }
        return verdict
    }

    /// Whether the host of a request on a stream is one that another certificate of the listener is for.
    ///
    /// Browsers send requests for several hosts over one connection, as far as its certificate seems to allow. Answered 421, they
    /// send them again over a connection of their own (RFC 9110 section 15.5.20).
    ///
    /// Requests of a trusted proxy are never refused: it sends those for all hosts over the connections that it has.
    ///
    /// `stream`: The request's; nil where it came by HTTP/1.1.
    static func isMisdirected(_ host: UnsafeRawBufferPointer, on stream: DownstreamStream?) -> Bool {
        guard let peer = stream?.peer, peer.client.trust.isEmpty else { return false }
        return peer.tls?.shown?.isElsewhere(host) == true
    }
}

/// Why no backend gets a request.
struct Refusal {
    let reason: AnswerReason
    /// Seconds after which the client may try again; nil for what the reason says.
    let retryAfter: Int?

    init(_ reason: AnswerReason, retryAfter: Int? = nil) {
        self.reason = reason
        self.retryAfter = retryAfter
    }
}

extension ClientConnection {
    /// Finds the client of the request whose head was just parsed, where a trusted proxy may name it.
    func identifyClient(_ raw: UnsafeRawBufferPointer, from origin: ClientOrigin) {
        guard !origin.peer.trust.isEmpty else { return }
        let before = self.client.address
        self.client = ForwardedClient.client(
            self.worker.parser,
            in: raw,
            peer: origin.peer,
            trusted: self.listener.settings.trustedProxies
        )
        if self.client.address != before { self.clientAddress = self.client.text }
    }

    /// What came is no valid request, so only the connection tells who has sent it.
    func forgetClient() {
        guard let origin = self.origin else { return }
        self.client = origin.peer
        self.clientAddress = origin.peerText
    }
}

extension Exchange {
    /// Asks the limits that every request of the listener has to pass.
    func ask(_ gate: RequestGate, _ raw: UnsafeRawBufferPointer, now: UInt64) -> Admission.Verdict {
        let (connection, listener) = (self.connection, self.connection.listener)
        // A limit's key may be looked up in a map.
        listener.maps?.budget.renew()
        let verdict = Admission.ask(
            gate,
            about: self.view(raw),
            awaiting: listener.settings.identity?.proven,
            isFront: connection.origin?.isFrontItself == true,
            now: now
        )
        self.keep(verdict)
        return verdict
    }

    /// Lets the listener's rules count a request that is refused before they have seen its head.
    func suspectByAddress() {
        for case .ban(let rule) in self.connection.listener.settings.gate?.limits ?? [] {
            if let suspect = rule.suspect(at: self.connection.client.address) {
                self.useExtras().suspects.append(suspect)
            }
        }
    }

    /// Keeps what a verdict has for the exchange's end.
    private func keep(_ verdict: Admission.Verdict) {
        if !verdict.slots.isEmpty { self.useExtras().slots.add(verdict.slots) }
        if !verdict.suspects.isEmpty { self.useExtras().suspects += verdict.suspects }
    }

    /// Asks limits that were postponed; nil when they let the request in.
    func refusal(by limits: [RequestLimit], _ raw: UnsafeRawBufferPointer) -> Refusal? {
        limits.isEmpty ? nil : self.ask(limits, raw).refusal
    }

    /// Asks further limits, mostly none; `names`: Fields that a proof may bring yet.
    func ask(
        _ limits: [RequestLimit],
        _ raw: UnsafeRawBufferPointer,
        awaiting names: FieldNames? = nil
    ) -> Admission.Verdict {
        guard !limits.isEmpty else { return Admission.Verdict() }
        let verdict = Admission.ask(
            limits,
            about: self.view(raw),
            awaiting: names,
            isFront: self.connection.origin?.isFrontItself == true,
            now: self.worker.now
        )
        self.keep(verdict)
        return verdict
    }
}
