import Cryptography

extension ACMEOrderMachine {
    /// Handles a request that got no response.
    mutating func unanswered(_ reason: String) -> Step {
        again(after: nil, reason: reason)
    }

    /// Handles the response to the pending request.
    mutating func received(_ answer: Response) -> Step {
        if let fresh = answer.nonce, !fresh.isEmpty { nonce = fresh }
        guard (200..<300).contains(answer.status) else { return refused(answer) }
        switch question {
        case .directory:
            directory = CanonicalJSON.decode(ACMEDirectory.self, from: answer.body)
            return directory == nil ? senseless(answer) : proceed()
        case .nonce:
            return nonce == nil ? again(after: answer.retryAfter, reason: "ACME server sent no nonce") : proceed()
        case .signed:
            let step = use(answer)
            if step != nil { (tries, refusedNonces) = (0, 0) }
            return step ?? senseless(answer)
        }
    }

    /// Handles the response to a signed request; returns nil if it is invalid.
    private mutating func use(_ answer: Response) -> Step? {
        switch stage {
        case .account:
            guard let url = answer.location else { return nil }
            let state = CanonicalJSON.decode(ACMEAccount.self, from: answer.body)
            if let state, state.isClosed {
                return failAccount("ACME account is \(state.status ?? "closed")")
            }
            account.url = url
            isAccountNew = true
            // An existing account keeps its contact address (RFC 8555 section 7.3.1).
            let isTold = answer.status == 201 || state?.contact == email.map { ["mailto:\($0)"] }
            knownEmail = isTold ? email : nil
            stage = stageWithAccount
            return proceed()
        case .contact:
            knownEmail = email
            stage = stageWithAccount
            return proceed()
        case .order, .look, .prove, .finalize:
            guard let state = CanonicalJSON.decode(ACMEOrder.self, from: answer.body) else { return nil }
            if case .order = stage {
                guard let url = answer.location else { return nil }
                order = url
            }
            return follow(state, answer)
        case .authorizations(let urls):
            guard let state = CanonicalJSON.decode(ACMEAuthorization.self, from: answer.body) else { return nil }
            return follow(state, rest: Array(urls.dropFirst()))
        case .reasons(let urls, let text):
            let problem = CanonicalJSON.decode(ACMEAuthorization.self, from: answer.body)?.error
            return explain(problem, rest: Array(urls.dropFirst()), otherwise: text)
        case .tell(let urls):
            stage = urls.count > 1 ? .tell(Array(urls.dropFirst())) : .look
            return urls.count > 1 ? proceed() : wait(answer)
        case .fetch:
            // The caller validates the certificate. Retry on a proxy's page here, so that the order is not wasted.
            let isCertificate = String(decoding: answer.body, as: UTF8.self).contains("-----BEGIN CERTIFICATE-----")
            guard isCertificate else { return nil }
            usualChain = answer.body
            return choose(answer.body, from: answer.alternates)
        case .alternates(let urls):
            return choose(answer.body, from: Array(urls.dropFirst()))
        }
    }

    /// Finishes if `chain` is the preferred chain.
    ///
    /// Otherwise tries the next alternate, and finally uses the default.
    private mutating func choose(_ chain: [UInt8], from others: [String]) -> Step {
        if goal?.chain == nil || CertificateMetadata.chainEnd(of: chain) == goal?.chain { return .issued(chain) }
        guard !others.isEmpty else { return .issued(usualChain) }
        stage = .alternates(others)
        return proceed()
    }

    private mutating func follow(_ state: ACMEOrder, _ answer: Response) -> Step? {
        if let error = state.error { remark = error.text }
        switch state.status {
        case .ready:
            guard let url = state.finalize else { return nil }
            if case .finalize = stage {
                // The order was finalized, but its status does not show it yet.
                stage = .look
                return wait(answer)
            }
            guard finalizations < Self.finalizationsMax else {
                return giveUp("ACME server did not start issuing after finalization")
            }
            finalizations += 1
            stage = .finalize(url)
            return proceed()
        case .valid:
            guard let url = state.certificate else {
                remark = "order is valid but has no certificate URL"
                stage = .look
                return wait(answer)
            }
            stage = .fetch(url)
            return proceed()
        case .processing:
            stage = .look
            return wait(answer)
        case .pending:
            // The authorizations say what is missing.
            guard let urls = state.authorizations, !urls.isEmpty else { return nil }
            stage = .authorizations(urls)
            looks += 1
            return looks == 1 ? proceed() : wait(answer)
        case .invalid:
            if let error = state.error { return refute(error) }
            let end = state.expires.flatMap { Timestamp.internet($0) == nil ? nil : "; expiry: \($0)" } ?? ""
            let text = "order is invalid and the ACME server gave no reason\(end)"
            return explain(nil, rest: state.authorizations ?? [], otherwise: text)
        }
    }

    /// Fails with the first error in an invalid order's authorizations, or with `text` if there is none.
    private mutating func explain(_ problem: ACMEProblem?, rest: [String], otherwise text: String) -> Step {
        if let problem { return refute(problem) }
        guard !rest.isEmpty else { return fail(text) }
        stage = .reasons(rest, otherwise: text)
        return proceed()
    }

    private mutating func follow(_ state: ACMEAuthorization, rest: [String]) -> Step? {
        switch state.status {
        case .valid:
            break
        case .pending:
            guard let (way, challenge) = choose(among: state.challenges ?? []), let token = challenge.token else {
                let way = goal?.challenge.rawValue ?? "challenge"
                return fail("ACME server offers no \(way) for \(state.identifier.value)")
            }
            if let error = challenge.error { remark = error.text }
            switch challenge.status {
            case "pending" where !areProofsTold:
                let text = "\(token).\(account.thumbprint)"
                let proof = ChallengeResponse(name: state.identifier.value, token: token, authorization: text, challenge: way)
                proofs.append((proof, challenge.url))
            // Some servers validate a challenge again only on request.
            case "pending":
                if let error = challenge.error {
                    guard goal?.otherChallenge == nil else { return refute(error) }
                    return .failed(Failure(text: error.text, isTemporary: true))
                }
            case "invalid": return refute(challenge.error ?? ACMEProblem())
            default: break
            }
        case .invalid, .deactivated, .expired, .revoked:
            if let error = state.error { return refute(error) }
            return fail("the authorization is \(state.status.rawValue)")
        }
        if rest.isEmpty {
            stage = proofs.isEmpty || areProofsTold ? .look : .prove
        } else {
            stage = .authorizations(rest)
        }
        return proceed()
    }
}

extension ACMEOrderMachine {
    /// Chooses the challenge already in progress, or else the most preferred type that the server offers.
    ///
    /// Not every type is offered for every identifier: HashiCorp Vault validates IP addresses only on port 80.
    private mutating func choose(
        among challenges: [ACMEAuthorization.Challenge]
    ) -> (way: ChallengeType, challenge: ACMEAuthorization.Challenge)? {
        for challenge in challenges {
            if let begun = proofs.first(where: { $0.url == challenge.url }) {
                return (begun.proof.challenge, challenge)
            }
        }
        guard let goal else { return nil }
        if let first = challenges.first(where: { $0.type == goal.challenge.rawValue }) {
            return (goal.challenge, first)
        }
        guard let other = goal.otherChallenge, let second = challenges.first(where: { $0.type == other.rawValue })
        else {
            return nil
        }
        // The fallback type is now in use, so there is no other left to try.
        self.goal?.otherChallenge = nil
        if proofs.isEmpty { self.goal?.challenge = other }
        return (other, second)
    }
}

// MARK: Error responses

extension ACMEOrderMachine {
    private mutating func refused(_ answer: Response) -> Step {
        let problem = ACMEProblem.read(answer.body)
        let reason = problem?.text ?? "status \(answer.status), \(ACMEProblem.words(of: answer.body))"
        if stage == .contact, question == .signed, !["badNonce", "accountDoesNotExist"].contains(problem?.kind ?? "") {
            return leaveEmail(reason)
        }
        if case .alternates(let urls) = stage, question == .signed { return choose([], from: Array(urls.dropFirst())) }
        if let step = correct(problem, answer) { return step }
        if case .reasons(let urls, let text) = stage, question == .signed {
            return explain(nil, rest: Array(urls.dropFirst()), otherwise: text)
        }
        let isFinal = question == .signed && (400..<500).contains(answer.status) && ![408, 429].contains(answer.status)
        // For a resumed order that no longer exists, the server may send any error page.
        guard isFinal, problem != nil || stage == .look && isContinued else {
            return again(after: answer.retryAfter, reason: reason)
        }
        return stage == .account && problem?.kind == "unauthorized" ? failAccount(reason) : fail(reason)
    }

    /// Recovers from an ACME error if possible, and otherwise returns nil.
    private mutating func correct(_ problem: ACMEProblem?, _ answer: Response) -> Step? {
        guard let problem, question == .signed else { return nil }
        switch problem.kind {
        case "badNonce":
            refusedNonces += 1
            return refusedNonces <= Self.noncesMax ? proceed() : again(after: answer.retryAfter, reason: problem.text)
        case "orderNotReady" where looks < Self.noncesMax:
            stage = .look
            return wait(answer)
        case "rateLimited":
            // Without Retry-After, end this attempt rather than retry too early.
            guard answer.retryAfter != nil else { return .failed(Failure(text: problem.text, isTemporary: true)) }
            return again(after: answer.retryAfter, reason: problem.text)
        case _ where stage == .order && goal?.replaces != nil && answer.status < 500:
            goal?.replaces = nil
            return proceed()
        // The account was deleted or closed, or a different CA now serves this URL.
        case "accountDoesNotExist" where !isAccountNew && stage != .account,
            "unauthorized" where !isAccountNew && stage == .order:
            closedAccount = account.url
            account.url = nil
            forgetOrder()
            stage = .account
            return proceed()
        default: return nil
        }
    }

    /// Fails because the server has closed this key's account or will not create one.
    private mutating func failAccount(_ text: String) -> Step {
        order = nil
        return .failed(Failure(text: text, closedAccount: closedAccount))
    }

    /// Retries after an invalid response, such as a proxy's error page.
    private mutating func senseless(_ answer: Response) -> Step {
        let words = ACMEProblem.words(of: answer.body)
        let text = "invalid ACME response (status \(answer.status))\(words.isEmpty ? "" : ": \(words)")"
        return again(after: answer.retryAfter, reason: text)
    }

    /// Retries the request with backoff.
    ///
    /// Gives up if the delay is too long or after too many attempts.
    private mutating func again(after pause: Duration?, reason: String) -> Step {
        tries += 1
        let wait = max(pause ?? .zero, .milliseconds(500) * (1 << tries))
        // The response was lost, so poll the order to see whether it was finalized.
        if case .finalize = stage, question == .signed { stage = .look }
        guard wait <= Self.waitMax else {
            return .failed(Failure(text: reason, isTemporary: true, retryAfter: pause))
        }
        guard tries < Self.triesMax else { return giveUp(reason) }
        return .wait(wait)
    }

    /// Continues although the server rejected the email address.
    private mutating func leaveEmail(_ reason: String) -> Step {
        emailProblem = reason
        tries = 0
        stage = stageWithAccount
        return proceed()
    }

    /// Ends this attempt and leaves the order for the next one to resume.
    ///
    /// An order that stalls twice is replaced with a new one.
    private mutating func giveUp(_ reason: String) -> Step {
        if stage == .contact, question == .signed { return leaveEmail(reason) }
        if case .alternates(let urls) = stage { return choose([], from: Array(urls.dropFirst())) }
        let isAboutOrder = question == .signed && ![.account, .order].contains(stage)
        if isAboutOrder, isContinued { return fail(reason) }
        return .failed(Failure(text: reason, isTemporary: true))
    }

    /// Whether the order was placed by an earlier attempt.
    private var isContinued: Bool { order != nil && order == goal?.order }

    /// Handles a failed challenge.
    ///
    /// If the CA did not find the response, places a new order with the fallback challenge type.
    private mutating func refute(_ problem: ACMEProblem) -> Step {
        let isElsewhere = ["connection", "incorrectResponse", "tls", "unauthorized"].contains(problem.kind)
        guard let goal, let other = goal.otherChallenge, isElsewhere, finalizations == 0 else {
            return fail(problem.text)
        }
        refutation = "\(goal.challenge.rawValue): \(problem.text)"
        self.goal?.challenge = other
        self.goal?.otherChallenge = nil
        forgetOrder()
        return proceed()
    }

    /// Fails the order permanently.
    private mutating func fail(_ text: String) -> Step {
        guard isContinued else {
            order = nil
            let ways = refutation.map { "\($0); \(goal?.challenge.rawValue ?? ""): " } ?? ""
            return .failed(Failure(text: ways + text))
        }
        // The order of an earlier attempt may have expired, so a new one is placed.
        forgetOrder()
        return proceed()
    }

    private mutating func forgetOrder() {
        order = nil
        goal?.order = nil
        proofs = []
        areProofsTold = false
        (tries, looks, finalizations) = (0, 0, 0)
        remark = nil
        stage = .order
    }

    /// Polls the order again after `Retry-After`, or else with exponential backoff.
    private mutating func wait(_ answer: Response) -> Step {
        looks += 1
        let own = min(Duration.seconds(5), .milliseconds(200) * (1 << min(looks, 5)))
        return .wait(min(max(answer.retryAfter ?? own, own / 5), .seconds(60)))
    }
}
