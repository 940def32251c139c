import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Authenticates the clients of routes that require it.
///
/// The result is known at once, or found out while the request is held, before a backend is picked and before its body is read.
enum Authentication {
    /// Why a request is refused that has no proof at all, as each browser's first one.
    static let noCredentials = "no credentials"
    fileprivate static let authorization = RequestField("authorization")

    /// Whether a client is let in.
    enum Verdict: Sendable {
        /// It is let in, and gets these cookies.
        case admitted(ProvenClient, cookies: [FieldLine] = [])
        /// It is refused; the last text is the challenge that it gets in `WWW-Authenticate`, if there is one.
        case refused(cause: String, challenge: String?)
        /// It is refused with the answer of the service that was asked.
        case answered(RouteAnswer, cause: String)
        /// It could not be found out, for this reason.
        case unknown(String)
    }

    /// What can be said at once about who has sent a request.
    enum Finding {
        case known(Verdict)
        /// It has to be found out, by checking this proof, or by asking a service where there is none.
        case open(Proof?)
        /// A provider or other members have to be asked.
        case awaited(@Sendable () async -> Verdict)
    }

    /// Looks for a proof in a request, and whether it is known already.
    ///
    /// `token`: What its query had by the name that is for tokens; nil for nothing.
    static func look(
        at request: RequestView,
        token: [UInt8]?,
        cookies: SignInCookies,
        by gate: RouteAccess.Gate,
        now: UInt64
    ) -> Finding {
        if case .signIn(let gate) = gate,
            let finding = gate.look(
                at: request,
                cookies: cookies,
                hasToken: gate.tokens?.proof(in: request, token: token) != nil
            )
        {
            return finding
        }
        guard let gate = gate.proofs else { return .open(nil) }
        guard let proof = gate.proof(in: request, token: token) else {
            return .known(.refused(cause: Self.noCredentials, challenge: gate.challenge(isWrong: false)))
        }
        return switch gate.findings.finding(of: proof, now: now) {
        case .good(let found)?: .known(.admitted(found ?? proof.client))
        case .bad(let cause)?: .known(.refused(cause: cause, challenge: gate.challenge(isWrong: true)))
        case .unclear?, nil: .open(proof)
        }
    }

    // MARK: Waiting

    /// Begins to find out who sent a request that is held.
    static func ask(about held: UnprovenRequest, now: UInt64) {
        let exchange = held.exchange
        // No deadline is needed: the check always calls back, and has a timeout of its own.
        exchange.worker.timers.clear(exchange.connection)
        let eventLoop = exchange.worker.eventLoop
        switch held.finding {
        case .known(let verdict): self.end(held, verdict)
        case .awaited(let find):
            Task {
                let verdict = await find()
                eventLoop.execute { self.end(held, verdict) }
            }
        case .open(let proof?):
            guard let gate = held.route?.access.gate?.proofs else { return }
            gate.findings.examine(proof, of: exchange.connection.client.address, now: now) { finding in
                eventLoop.execute {
                    switch finding {
                    case .good(let found)?: self.end(held, .admitted(found ?? proof.client))
                    case .bad(let cause)?:
                        self.end(held, .refused(cause: cause, challenge: gate.challenge(isWrong: true)))
                    case .unclear(let cause)?: self.end(held, .unknown(cause))
                    case nil: self.end(held, .unknown("too many passwords are being looked at"))
                    }
                }
            }
        case .open(nil):
            guard case .service(let service)? = held.route?.access.gate else { return }
            let question = held.withView { service.question(about: $0) }
            let client = exchange.connection
            InnerConnection.send(question, for: client, by: service.listener(client.listener)) { bytes in
                guard held.isWaiting else { return }
                let answer = bytes.flatMap { ServiceAnswer($0, parser: exchange.parser) }
                guard let answer else {
                    self.end(held, .unknown("the service gave no answer"))
                    return
                }
                self.end(held, held.withView { service.verdict(answer, about: $0) })
            }
        }
    }

    /// Goes on when it is known whether the client is let in.
    private static func end(_ held: UnprovenRequest, _ verdict: Verdict) {
        held.goOn { exchange, raw in
            let destination = exchange.enter(held.route, verdict, raw)
            guard case .admitted = verdict else { return destination }
            let prepared = exchange.prepare(for: destination, raw)
            if exchange.identity.fields != nil { Accounting.describeAgain(exchange, raw) }
            return prepared
        }
    }
}

extension Exchange {
    /// Goes on with a request whose route is known, and with the token that it may have in its query apart from it.
    ///
    /// Browsers can send no fields with WebSockets, events and downloads, and URLs are kept in many places.
    func withoutToken(
        _ route: FoundRoute,
        _ raw: UnsafeRawBufferPointer,
        _ goOn: (UnsafeRawBufferPointer, _ token: [UInt8]?) -> Destination
    ) -> Destination {
        let listener = self.connection.listener
        guard listener.settings.tokenParameters != nil, self.parser.request.hasQuery,
            case .actions(let index, let group) = route.target,
            let name = listener.access(by: listener.settings.router.actions(index, group: group))?.tokenParameter
        else { return goOn(raw, nil) }
        let token = QueryPairs(self.parser.request.query.slice(of: raw)).withFirst(name) { $0.map { Array($0) } }
        guard let token else { return goOn(raw, nil) }
        return ChangedHead.use(without: [name], for: self, raw) { goOn($0, token) }
            ?? .refusal(Refusal(.malformedRequest))
    }

    /// Calls a closure with the head as logs and traces may have it, which is without tokens in the query.
    func withShownHead<Result>(
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        let listener = self.connection.listener
        guard self.parser.request.hasQuery else { return body(raw) }
        let isStep = listener.settings.signIns?.steps(askedBy: self.view(raw)).isEmpty == false
        guard let names = isStep ? SignInSteps.secretParameters : listener.settings.tokenParameters else {
            return body(raw)
        }
        return ChangedHead.use(without: names, for: self, raw, body) ?? body(raw)
    }

    /// Adds the identity headers of the request's host to those that the listener strips.
    func hideHostScopedIdentity(_ raw: UnsafeRawBufferPointer, routeAt place: RoutePlace) {
        let listener = self.connection.listener
        guard let names = listener.settings.routes.hostScopedHeaders(for: self.view(raw), at: place) else { return }
        self.identity.fields = ProvenFields(listener.proven, proving: names, .none)
    }

    /// Authenticates a request whose route is known; where that takes time, the request is held.
    func authenticate(
        for route: GatedRoute,
        by gate: RouteAccess.Gate,
        _ token: [UInt8]?,
        _ raw: UnsafeRawBufferPointer
    ) -> Destination {
        let finding = Authentication.look(
            at: self.view(raw),
            token: token,
            cookies: self.identity.cookies,
            by: gate,
            now: self.worker.now
        )
        if case .known(let verdict) = finding { return self.enter(route, verdict, raw) }
        return self.hold(.authentication(UnprovenRequest(self, raw, route: route, finding: finding)))
    }

    /// Holds a request by which a browser comes back from a provider or signs out, whatever the routes are; nil for all others.
    func takeSignInStep(_ raw: UnsafeRawBufferPointer) -> Destination? {
        let request = self.view(raw)
        guard let clients = self.connection.listener.settings.signIns?.steps(askedBy: request),
            let step = clients.first?.step(at: request.path)
        else { return nil }
        let visit = SignInSteps.Visit(request, cookies: self.identity.cookies)
        let finding = Authentication.Finding.awaited { await SignInSteps.answer(step, visit, by: clients) }
        return self.hold(.authentication(UnprovenRequest(self, raw, route: nil, finding: finding)))
    }

    /// Who answers the request, now that it is known whether its client is let in.
    fileprivate func enter(
        _ route: GatedRoute?,
        _ verdict: Authentication.Verdict,
        _ raw: UnsafeRawBufferPointer
    ) -> Destination {
        switch verdict {
        case .admitted(let client, let cookies):
            guard let route else { return .refusal(Refusal(.internalError)) }
            // From here on the request has the fields that say who the client is.
            self.identity.user = client.user
            let names = route.access.identityNames
            if !names.isEmpty {
                self.identity.fields = ProvenFields(self.proven, proving: names, client.lines)
            }
            let destination = self.goOn(by: route, raw)
            if !cookies.isEmpty { self.changeAnswer(adding: cookies) }
            return destination
        case .refused(let cause, let challenge):
            let extras = self.useExtras()
            extras.fault = AnswerFault(cause)
            extras.hasFailedToSignIn = challenge != nil && cause != Authentication.noCredentials
            if let challenge { self.changeAnswer(adding: [("WWW-Authenticate", Array(challenge.utf8))]) }
            return .refusal(Refusal(.unauthorized))
        case .answered(let answer, let cause):
            let extras = self.useExtras()
            extras.fault = AnswerFault(cause)
            extras.hasFailedToSignIn =
                answer.status == 401 && Authentication.authorization.withFirst(in: self.view(raw)) { $0 != nil }
            if route == nil, answer.status == 400 || answer.status == 403 { extras.hasFailedToSignIn = true }
            return .answer(answer)
        case .unknown(let cause):
            self.useExtras().fault = AnswerFault(cause)
            return .refusal(Refusal(.authUnavailable))
        }
    }
}

/// A request that is held until it is known who sent it.
final class UnprovenRequest: HeldRequest, @unchecked Sendable {
    /// Nil for a step of a sign-in.
    let route: GatedRoute?
    /// What is to be found out.
    let finding: Authentication.Finding

    /// Holds the request whose head was just parsed.
    init(_ exchange: Exchange, _ raw: UnsafeRawBufferPointer, route: GatedRoute?, finding: Authentication.Finding) {
        self.route = route
        self.finding = finding
        super.init(exchange, raw)
    }
}
