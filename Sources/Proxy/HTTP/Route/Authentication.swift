import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Authenticates requests on protected routes.
///
/// Unless the result is available immediately, the request is suspended before a backend is picked or the body is read.
enum Authentication {
    /// The rejection cause for a request without credentials, such as a browser's first request.
    static let noCredentials = "no credentials"
    fileprivate static let authorization = RequestHeaderLookup("authorization")

    /// The outcome of authentication.
    enum Verdict: Sendable {
        /// The client is authenticated, and the response sets these cookies.
        case admitted(AuthenticatedClient, cookies: [RawHeader] = [])
        /// The request is rejected, with an optional `WWW-Authenticate` challenge.
        case refused(cause: String, challenge: String?)
        /// The client gets this response instead, such as the auth service's or a login redirect.
        case answered(RouteResponse, cause: String)
        /// Authentication could not be completed for the given reason.
        case unknown(String)
    }

    /// The result of the synchronous part of authentication.
    enum LookupResult {
        case known(Verdict)
        /// The credential must be verified.
        ///
        /// If it is nil, the `forward_auth` service decides.
        case open(PresentedCredential?)
        /// The OIDC provider or other cluster members must be queried.
        case awaited(@Sendable () async -> Verdict)
    }

    /// Extracts the request's credential and looks for a cached result.
    ///
    /// `token` is the value of the token query parameter, if any.
    static func look(
        at request: RequestView,
        token: [UInt8]?,
        cookies: OIDCCookies,
        by gate: RouteAccessPolicy.AuthMethod,
        now: UInt64
    ) -> LookupResult {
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

    /// Starts the asynchronous authentication of a suspended request.
    static func ask(about held: SuspendedAuthRequest, now: UInt64) {
        let exchange = held.exchange
        // No deadline is needed: the check has its own timeout and always calls back.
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
                    case nil: self.end(held, .unknown("too many pending credential checks"))
                    }
                }
            }
        case .open(nil):
            guard case .service(let service)? = held.route?.access.gate else { return }
            let question = held.withView { service.question(about: $0) }
            let client = exchange.connection
            SubrequestConnection.send(question, for: client, by: service.listener(client.listener)) { bytes in
                guard held.isWaiting else { return }
                let answer = bytes.flatMap { ForwardAuthResponse($0, parser: exchange.parser) }
                guard let answer else {
                    self.end(held, .unknown("no response from auth service"))
                    return
                }
                self.end(held, held.withView { service.verdict(answer, about: $0) })
            }
        }
    }

    /// Resumes the request with the authentication result.
    private static func end(_ held: SuspendedAuthRequest, _ verdict: Verdict) {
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
    /// Calls `body` with the token query parameter removed from the head and passed separately.
    ///
    /// Browsers cannot set headers on WebSockets, server-sent events or downloads, but URLs are widely logged.
    func withoutToken(
        _ route: RouteMatchResult,
        _ raw: UnsafeRawBufferPointer,
        _ goOn: (UnsafeRawBufferPointer, _ token: [UInt8]?) -> RequestDestination
    ) -> RequestDestination {
        let listener = self.connection.listener
        guard listener.settings.tokenParameters != nil, self.parser.request.hasQuery,
            case .actions(let index, let group) = route.target,
            let name = listener.access(by: listener.settings.router.actions(index, group: group))?.tokenParameter
        else { return goOn(raw, nil) }
        let token = QueryPairs(self.parser.request.query.slice(of: raw)).withFirst(name) { $0.map { Array($0) } }
        guard let token else { return goOn(raw, nil) }
        return EditedRequestHead.use(without: [name], for: self, raw) { goOn($0, token) }
            ?? .refusal(RequestRejection(.malformedRequest))
    }

    /// Calls `body` with secrets removed from the query, for logs and traces.
    func withShownHead<Result>(
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        let listener = self.connection.listener
        guard self.parser.request.hasQuery else { return body(raw) }
        let isStep = listener.settings.signIns?.steps(askedBy: self.view(raw)).isEmpty == false
        guard let names = isStep ? OIDCLoginFlow.secretParameters : listener.settings.tokenParameters else {
            return body(raw)
        }
        return EditedRequestHead.use(without: names, for: self, raw, body) ?? body(raw)
    }

    /// Adds the identity headers of the request's host to those that the listener strips.
    func hideHostScopedIdentity(_ raw: UnsafeRawBufferPointer, routeAt place: RouteLocation) {
        let listener = self.connection.listener
        guard let names = listener.settings.routes.hostScopedHeaders(for: self.view(raw), at: place) else { return }
        self.identity.fields = IdentityHeaders(listener.proven, proving: names, .none)
    }

    /// Authenticates a routed request, suspending it if necessary.
    func authenticate(
        for route: ProtectedRoute,
        by gate: RouteAccessPolicy.AuthMethod,
        _ token: [UInt8]?,
        _ raw: UnsafeRawBufferPointer
    ) -> RequestDestination {
        let finding = Authentication.look(
            at: self.view(raw),
            token: token,
            cookies: self.identity.cookies,
            by: gate,
            now: self.worker.now
        )
        if case .known(let verdict) = finding { return self.enter(route, verdict, raw) }
        return self.hold(.authentication(SuspendedAuthRequest(self, raw, route: route, finding: finding)))
    }

    /// Suspends and handles an OIDC callback or logout request, regardless of routes.
    ///
    /// Returns nil for other requests.
    func takeSignInStep(_ raw: UnsafeRawBufferPointer) -> RequestDestination? {
        let request = self.view(raw)
        guard let clients = self.connection.listener.settings.signIns?.steps(askedBy: request),
            let step = clients.first?.step(at: request.path)
        else { return nil }
        let visit = OIDCLoginFlow.RequestInfo(request, cookies: self.identity.cookies)
        let finding = Authentication.LookupResult.awaited { await OIDCLoginFlow.answer(step, visit, by: clients) }
        return self.hold(.authentication(SuspendedAuthRequest(self, raw, route: nil, finding: finding)))
    }

    /// Returns the request's destination given the authentication result.
    fileprivate func enter(
        _ route: ProtectedRoute?,
        _ verdict: Authentication.Verdict,
        _ raw: UnsafeRawBufferPointer
    ) -> RequestDestination {
        switch verdict {
        case .admitted(let client, let cookies):
            guard let route else { return .refusal(RequestRejection(.internalError)) }
            // From here on, the request has its identity headers.
            self.identity.user = client.user
            let names = route.access.identityNames
            if !names.isEmpty {
                self.identity.fields = IdentityHeaders(self.proven, proving: names, client.lines)
            }
            let destination = self.goOn(by: route, raw)
            if !cookies.isEmpty { self.changeAnswer(adding: cookies) }
            return destination
        case .refused(let cause, let challenge):
            let extras = self.useExtras()
            extras.fault = InvalidResponseError(cause)
            extras.hasFailedToSignIn = challenge != nil && cause != Authentication.noCredentials
            if let challenge { self.changeAnswer(adding: [("WWW-Authenticate", Array(challenge.utf8))]) }
            return .refusal(RequestRejection(.unauthorized))
        case .answered(let answer, let cause):
            let extras = self.useExtras()
            extras.fault = InvalidResponseError(cause)
            extras.hasFailedToSignIn =
                answer.status == 401 && Authentication.authorization.withFirst(in: self.view(raw)) { $0 != nil }
            if route == nil, answer.status == 400 || answer.status == 403 { extras.hasFailedToSignIn = true }
            return .answer(answer)
        case .unknown(let cause):
            self.useExtras().fault = InvalidResponseError(cause)
            return .refusal(RequestRejection(.authUnavailable))
        }
    }
}

/// A request that is suspended until authentication completes.
final class SuspendedAuthRequest: SuspendedRequest, @unchecked Sendable {
    /// Nil for an OIDC callback or logout.
    let route: ProtectedRoute?
    /// The pending verification.
    let finding: Authentication.LookupResult

    init(_ exchange: Exchange, _ raw: UnsafeRawBufferPointer, route: ProtectedRoute?, finding: Authentication.LookupResult) {
        self.route = route
        self.finding = finding
        super.init(exchange, raw)
    }
}
