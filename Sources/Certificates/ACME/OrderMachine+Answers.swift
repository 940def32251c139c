import Cryptography

extension OrderMachine {
    /// There was no answer to the request, for this reason.
    mutating func unanswered(_ reason: String) -> Step {
        again(after: nil, reason: reason)
    }

    /// Processes the answer to the request under way.
    mutating func received(_ answer: Answer) -> Step {
        if let fresh = answer.nonce, !fresh.isEmpty { nonce = fresh }
        guard (200..<300).contains(answer.status) else { return refused(answer) }
        switch question {
        case .directory:
            directory = JSONText.decode(Directory.self, from: answer.body)
            return directory == nil ? senseless(answer) : proceed()
        case .nonce:
            return nonce == nil ? again(after: answer.retryAfter, reason: "the authority gives no nonce") : proceed()
        case .signed:
            let step = use(answer)
            if step != nil { (tries, refusedNonces) = (0, 0) }
            return step ?? senseless(answer)
        }
    }

    /// Processes the answer to a signed request; nil when it is not valid.
    private mutating func use(_ answer: Answer) -> Step? {
        switch stage {
        case .account:
            guard let url = answer.location else { return nil }
            let state = JSONText.decode(AuthorityAccount.self, from: answer.body)
            if let state, state.isClosed {
                return failAccount("the authority has closed the account: it is \(state.status ?? "closed")")
            }
            account.url = url
            isAccountNew = true
            // An account that was there before keeps its address (RFC 8555, 7.3.1).
            let isTold = answer.status == 201 || state?.contact == email.map { ["mailto:\($0)"] }
            knownEmail = isTold ? email : nil
            stage = stageWithAccount
            return proceed()
        case .contact:
            knownEmail = email
            stage = stageWithAccount
            return proceed()
        case .order, .look, .prove, .finalize:
            guard let state = JSONText.decode(AuthorityOrder.self, from: answer.body) else { return nil }
            if case .order = stage {
                guard let url = answer.location else { return nil }
                order = url
            }
            return follow(state, answer)
        case .authorizations(let urls):
            guard let state = JSONText.decode(Authorization.self, from: answer.body) else { return nil }
            return follow(state, rest: Array(urls.dropFirst()))
        case .reasons(let urls, let text):
            let problem = JSONText.decode(Authorization.self, from: answer.body)?.error
            return explain(problem, rest: Array(urls.dropFirst()), otherwise: text)
        case .tell(let urls):
            stage = urls.count > 1 ? .tell(Array(urls.dropFirst())) : .look
            return urls.count > 1 ? proceed() : wait(answer)
        case .fetch:
            // The caller checks the certificate. A page of a proxy in between is none, and costs no order.
            let isCertificate = String(decoding: answer.body, as: UTF8.self).contains("-----BEGIN CERTIFICATE-----")
            guard isCertificate else { return nil }
            usualChain = answer.body
            return choose(answer.body, from: answer.alternates)
        case .alternates(let urls):
            return choose(answer.body, from: Array(urls.dropFirst()))
        }
    }

    /// The certificate with this chain if that is the wanted one, or else the next; with the usual one if there is none.
    private mutating func choose(_ chain: [UInt8], from others: [String]) -> Step {
        if goal?.chain == nil || CertificateFacts.chainEnd(of: chain) == goal?.chain { return .issued(chain) }
        guard !others.isEmpty else { return .issued(usualChain) }
        stage = .alternates(others)
        return proceed()
    }

    private mutating func follow(_ state: AuthorityOrder, _ answer: Answer) -> Step? {
        if let error = state.error { remark = error.text }
        switch state.status {
        case .ready:
            guard let url = state.finalize else { return nil }
            if case .finalize = stage {
                // The certificate was requested already, and the order does not show it yet.
                stage = .look
                return wait(answer)
            }
            guard finalizations < Self.finalizationsMax else {
                return giveUp("the authority does not begin with the certificate")
            }
            finalizations += 1
            stage = .finalize(url)
            return proceed()
        case .valid:
            guard let url = state.certificate else {
                remark = "the order is done, and names no certificate"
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
            let end = state.expires.flatMap { Timestamp.internet($0) == nil ? nil : "; it was good until \($0)" } ?? ""
            let text = "the order is over, and the authority does not say why\(end)"
            return explain(nil, rest: state.authorizations ?? [], otherwise: text)
        }
    }

    /// Fails for the first reason that an authorization of an invalid order has, or with a text where none has one.
    private mutating func explain(_ problem: AuthorityProblem?, rest: [String], otherwise text: String) -> Step {
        if let problem { return refute(problem) }
        guard !rest.isEmpty else { return fail(text) }
        stage = .reasons(rest, otherwise: text)
        return proceed()
    }

    private mutating func follow(_ state: Authorization, rest: [String]) -> Step? {
        switch state.status {
        case .valid:
            break
        case .pending:
            guard let (way, challenge) = choose(among: state.challenges ?? []), let token = challenge.token else {
                let way = goal?.challenge.rawValue ?? "challenge"
                return fail("the authority offers no \(way) for \(state.identifier.value)")
            }
            if let error = challenge.error { remark = error.text }
            switch challenge.status {
            case "pending" where !areProofsTold:
                let text = "\(token).\(account.thumbprint)"
                let proof = Proof(name: state.identifier.value, token: token, authorization: text, challenge: way)
                proofs.append((proof, challenge.url))
            // Some authorities check a proof again only when they are told to.
            case "pending":
                if let error = challenge.error {
                    guard goal?.otherChallenge == nil else { return refute(error) }
                    return .failed(Failure(text: error.text, isTemporary: true))
                }
            case "invalid": return refute(challenge.error ?? AuthorityProblem())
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

extension OrderMachine {
    /// The challenge by which a name is proved: the one that is under way, else one of the first kind that the authority offers.
    ///
    /// Not all kinds are there for all names: HashiCorp Vault proves addresses on port 80 alone.
    private mutating func choose(
        among challenges: [Authorization.Challenge]
    ) -> (way: Challenge, challenge: Authorization.Challenge)? {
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
        // With it all names have been tried in all ways that there are.
        self.goal?.otherChallenge = nil
        if proofs.isEmpty { self.goal?.challenge = other }
        return (other, second)
    }
}

// MARK: Refusals

extension OrderMachine {
    private mutating func refused(_ answer: Answer) -> Step {
        let problem = AuthorityProblem.read(answer.body)
        let reason = problem?.text ?? "status \(answer.status), \(AuthorityProblem.words(of: answer.body))"
        if stage == .contact, question == .signed, !["badNonce", "accountDoesNotExist"].contains(problem?.kind ?? "") {
            return leaveEmail(reason)
        }
        if case .alternates(let urls) = stage, question == .signed { return choose([], from: Array(urls.dropFirst())) }
        if let step = correct(problem, answer) { return step }
        if case .reasons(let urls, let text) = stage, question == .signed {
            return explain(nil, rest: Array(urls.dropFirst()), otherwise: text)
        }
        let isFinal = question == .signed && (400..<500).contains(answer.status) && ![408, 429].contains(answer.status)
        // An order of an earlier attempt that does not exist any more may be answered by any page.
        guard isFinal, problem != nil || stage == .look && isContinued else {
            return again(after: answer.retryAfter, reason: reason)
        }
        return stage == .account && problem?.kind == "unauthorized" ? failAccount(reason) : fail(reason)
    }

    /// Changes what the authority has refused for a reason that can be removed here; nil for all other reasons.
    private mutating func correct(_ problem: AuthorityProblem?, _ answer: Answer) -> Step? {
        guard let problem, question == .signed else { return nil }
        switch problem.kind {
        case "badNonce":
            refusedNonces += 1
            return refusedNonces <= Self.noncesMax ? proceed() : again(after: answer.retryAfter, reason: problem.text)
        case "orderNotReady" where looks < Self.noncesMax:
            stage = .look
            return wait(answer)
        case "rateLimited":
            // Without a time, soon is too early.
            guard answer.retryAfter != nil else { return .failed(Failure(text: problem.text, isTemporary: true)) }
            return again(after: answer.retryAfter, reason: problem.text)
        case _ where stage == .order && goal?.replaces != nil && answer.status < 500:
            goal?.replaces = nil
            return proceed()
        // The authority has removed or closed the account, or another authority answers at the same URL.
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

    /// The authority has closed the account of this key for good, or refuses to make one.
    private mutating func failAccount(_ text: String) -> Step {
        order = nil
        return .failed(Failure(text: text, closedAccount: closedAccount))
    }

    /// An answer that is not valid, such as the error page of a proxy in between: the request is repeated.
    private mutating func senseless(_ answer: Answer) -> Step {
        let words = AuthorityProblem.words(of: answer.body)
        let text = "an answer (status \(answer.status)) that makes no sense\(words.isEmpty ? "" : ": \(words)")"
        return again(after: answer.retryAfter, reason: text)
    }

    /// Repeats the request after a pause; gives up when the pause would be too long, or after too many attempts.
    private mutating func again(after pause: Duration?, reason: String) -> Step {
        tries += 1
        let wait = max(pause ?? .zero, .milliseconds(500) * (1 << tries))
        // The order tells whether the certificate was requested, though the answer was lost.
        if case .finalize = stage, question == .signed { stage = .look }
        guard wait <= Self.waitMax else {
            return .failed(Failure(text: reason, isTemporary: true, retryAfter: pause))
        }
        guard tries < Self.triesMax else { return giveUp(reason) }
        return .wait(wait)
    }

    /// Goes on although the authority does not take the email address.
    private mutating func leaveEmail(_ reason: String) -> Step {
        emailProblem = reason
        tries = 0
        stage = stageWithAccount
        return proceed()
    }

    /// Ends this attempt; the next one goes on with the order.
    ///
    /// An order that has led nowhere twice is given up, and a new one is placed.
    private mutating func giveUp(_ reason: String) -> Step {
        if stage == .contact, question == .signed { return leaveEmail(reason) }
        if case .alternates(let urls) = stage { return choose([], from: Array(urls.dropFirst())) }
        let isAboutOrder = question == .signed && ![.account, .order].contains(stage)
        if isAboutOrder, isContinued { return fail(reason) }
        return .failed(Failure(text: reason, isTemporary: true))
    }

    /// Whether the order is that of an earlier attempt.
    private var isContinued: Bool { order != nil && order == goal?.order }

    /// The authority refuses a proof; where it did not find it, the name is proved in the other way by a new order.
    private mutating func refute(_ problem: AuthorityProblem) -> Step {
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

    /// The order has failed for good.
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

    /// Reads the order again after the time that the authority names, or else after a pause that grows.
    private mutating func wait(_ answer: Answer) -> Step {
        looks += 1
        let own = min(Duration.seconds(5), .milliseconds(200) * (1 << min(looks, 5)))
        return .wait(min(max(answer.retryAfter ?? own, own / 5), .seconds(60)))
    }
}
