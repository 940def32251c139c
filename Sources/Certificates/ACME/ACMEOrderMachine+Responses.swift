import Cryptography

extension ACMEOrderMachine {
    /// Handles a request that got no response.
    mutating func requestFailed(_ reason: String) -> Step {
        retry(after: nil, reason: reason)
    }

    /// Handles the response to the pending request.
    mutating func received(_ response: Response) -> Step {
        if let fresh = response.nonce, !fresh.isEmpty { nonce = fresh }
        guard (200..<300).contains(response.status) else { return handleErrorResponse(response) }
        switch pendingRequest {
        case .directory:
            directory = CanonicalJSON.decode(ACMEDirectory.self, from: response.body)
            return directory == nil ? handleInvalidResponse(response) : nextStep()
        case .nonce:
            return nonce == nil ? retry(after: response.retryAfter, reason: "ACME server sent no nonce") : nextStep()
        case .signed:
            let step = handleSignedResponse(response)
            if step != nil { (failedRequestCount, rejectedNonceCount) = (0, 0) }
            return step ?? handleInvalidResponse(response)
        }
    }

    /// Handles the response to a signed request; returns nil if it is invalid.
    private mutating func handleSignedResponse(_ response: Response) -> Step? {
        switch stage {
        case .account:
            guard let url = response.location else { return nil }
            let state = CanonicalJSON.decode(ACMEAccount.self, from: response.body)
            if let state, state.isClosed {
                return failAccount("ACME account is \(state.status ?? "closed")")
            }
            account.url = url
            isAccountNew = true
            // An existing account keeps its contact address (RFC 8555 section 7.3.1).
            let isEmailRegistered = response.status == 201 || state?.contact == email.map { ["mailto:\($0)"] }
            registeredEmail = isEmailRegistered ? email : nil
            stage = stageAfterRegistration
            return nextStep()
        case .contact:
            registeredEmail = email
            stage = stageAfterRegistration
            return nextStep()
        case .order, .poll, .provision, .finalize:
            guard let state = CanonicalJSON.decode(ACMEOrder.self, from: response.body) else { return nil }
            if case .order = stage {
                guard let url = response.location else { return nil }
                order = url
            }
            return advance(state, response)
        case .authorizations(let urls):
            guard let state = CanonicalJSON.decode(ACMEAuthorization.self, from: response.body) else { return nil }
            return advance(state, rest: Array(urls.dropFirst()))
        case .failureReasons(let urls, let text):
            let problem = CanonicalJSON.decode(ACMEAuthorization.self, from: response.body)?.error
            return findFailureReason(problem, rest: Array(urls.dropFirst()), otherwise: text)
        case .validate(let urls):
            stage = urls.count > 1 ? .validate(Array(urls.dropFirst())) : .poll
            return urls.count > 1 ? nextStep() : schedulePoll(response)
        case .fetch:
            // Retry if the body is a proxy's error page, to avoid wasting the order. The caller validates the
            // certificate.
            let isCertificate = String(decoding: response.body, as: UTF8.self).contains("-----BEGIN CERTIFICATE-----")
            guard isCertificate else { return nil }
            defaultChain = response.body
            return choose(response.body, from: response.alternateChainURLs)
        case .alternates(let urls):
            return choose(response.body, from: Array(urls.dropFirst()))
        }
    }

    /// Finishes if `chain` is the preferred chain.
    ///
    /// Otherwise tries the next alternate, and finally uses the default.
    private mutating func choose(_ chain: [UInt8], from others: [String]) -> Step {
        if orderRequest?.chain == nil || CertificateMetadata.chainRootIssuerName(of: chain) == orderRequest?.chain {
            return .issued(chain)
        }
        guard !others.isEmpty else { return .issued(defaultChain) }
        stage = .alternates(others)
        return nextStep()
    }

    private mutating func advance(_ state: ACMEOrder, _ response: Response) -> Step? {
        if let error = state.error { lastServerError = error.text }
        switch state.status {
        case .ready:
            guard let url = state.finalize else { return nil }
            if case .finalize = stage {
                // The order was finalized, but its status does not show it yet.
                stage = .poll
                return schedulePoll(response)
            }
            guard finalizeRequestCount < Self.maxFinalizations else {
                return abandonAttempt("ACME server did not start issuing after finalization")
            }
            finalizeRequestCount += 1
            stage = .finalize(url)
            return nextStep()
        case .valid:
            guard let url = state.certificate else {
                lastServerError = "order is valid but has no certificate URL"
                stage = .poll
                return schedulePoll(response)
            }
            stage = .fetch(url)
            return nextStep()
        case .processing:
            stage = .poll
            return schedulePoll(response)
        case .pending:
            // Fetch the order's authorizations to find the challenges that are still pending.
            guard let urls = state.authorizations, !urls.isEmpty else { return nil }
            stage = .authorizations(urls)
            pollCount += 1
            return pollCount == 1 ? nextStep() : schedulePoll(response)
        case .invalid:
            if let error = state.error { return challengeFailed(error) }
            let end = state.expires.flatMap { Timestamp.parseRFC3339($0) == nil ? nil : "; expiry: \($0)" } ?? ""
            let text = "order is invalid and the ACME server gave no reason\(end)"
            return findFailureReason(nil, rest: state.authorizations ?? [], otherwise: text)
        }
    }

    /// Fails with the first error in an invalid order's authorizations, or with `text` if there is none.
    private mutating func findFailureReason(_ problem: ACMEProblem?, rest: [String], otherwise text: String) -> Step {
        if let problem { return challengeFailed(problem) }
        guard !rest.isEmpty else { return fail(text) }
        stage = .failureReasons(rest, otherwise: text)
        return nextStep()
    }

    private mutating func advance(_ state: ACMEAuthorization, rest: [String]) -> Step? {
        switch state.status {
        case .valid:
            break
        case .pending:
            guard let (way, challenge) = choose(among: state.challenges ?? []), let token = challenge.token else {
                let way = orderRequest?.challenge.rawValue ?? "challenge"
                return fail("ACME server offers no \(way) for \(state.identifier.value)")
            }
            if let error = challenge.error { lastServerError = error.text }
            switch challenge.status {
            case "pending" where !isValidationRequested:
                let text = "\(token).\(account.thumbprint)"
                let proof = ChallengeResponse(
                    name: state.identifier.value,
                    token: token,
                    keyAuthorization: text,
                    challenge: way
                )
                challengeResponses.append((proof, challenge.url))
            // Some servers validate a challenge again only on request.
            case "pending":
                if let error = challenge.error {
                    guard orderRequest?.fallbackChallenge == nil else { return challengeFailed(error) }
                    return .failed(Failure(text: error.text, isTemporary: true))
                }
            case "invalid": return challengeFailed(challenge.error ?? ACMEProblem())
            default: break
            }
        case .invalid, .deactivated, .expired, .revoked:
            if let error = state.error { return challengeFailed(error) }
            return fail("the authorization is \(state.status.rawValue)")
        }
        if rest.isEmpty {
            stage = challengeResponses.isEmpty || isValidationRequested ? .poll : .provision
        } else {
            stage = .authorizations(rest)
        }
        return nextStep()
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
            if let begun = challengeResponses.first(where: { $0.url == challenge.url }) {
                return (begun.proof.challenge, challenge)
            }
        }
        guard let orderRequest else { return nil }
        if let first = challenges.first(where: { $0.type == orderRequest.challenge.rawValue }) {
            return (orderRequest.challenge, first)
        }
        guard let other = orderRequest.fallbackChallenge,
            let second = challenges.first(where: { $0.type == other.rawValue })
        else {
            return nil
        }
        // The fallback challenge type is now in use, so there is no further fallback.
        self.orderRequest?.fallbackChallenge = nil
        if challengeResponses.isEmpty { self.orderRequest?.challenge = other }
        return (other, second)
    }
}

// MARK: Error responses

extension ACMEOrderMachine {
    private mutating func handleErrorResponse(_ response: Response) -> Step {
        let problem = ACMEProblem.parse(response.body)
        let reason = problem?.text ?? "status \(response.status), \(ACMEProblem.excerpt(of: response.body))"
        if stage == .contact, pendingRequest == .signed,
            !["badNonce", "accountDoesNotExist"].contains(problem?.kind ?? "")
        {
            return skipContactUpdate(reason)
        }
        if case .alternates(let urls) = stage, pendingRequest == .signed {
            return choose([], from: Array(urls.dropFirst()))
        }
        if let step = recover(problem, response) { return step }
        if case .failureReasons(let urls, let text) = stage, pendingRequest == .signed {
            return findFailureReason(nil, rest: Array(urls.dropFirst()), otherwise: text)
        }
        let isFinal =
            pendingRequest == .signed && (400..<500).contains(response.status) && ![408, 429].contains(response.status)
        // For a resumed order that no longer exists, the server may send any error page.
        guard isFinal, problem != nil || stage == .poll && isResumedOrder else {
            return retry(after: response.retryAfter, reason: reason)
        }
        return stage == .account && problem?.kind == "unauthorized" ? failAccount(reason) : fail(reason)
    }

    /// Recovers from an ACME error if possible, and otherwise returns nil.
    private mutating func recover(_ problem: ACMEProblem?, _ response: Response) -> Step? {
        guard let problem, pendingRequest == .signed else { return nil }
        switch problem.kind {
        case "badNonce":
            rejectedNonceCount += 1
            return rejectedNonceCount <= Self.maxNonceRetries
                ? nextStep() : retry(after: response.retryAfter, reason: problem.text)
        case "orderNotReady" where pollCount < Self.maxNonceRetries:
            stage = .poll
            return schedulePoll(response)
        case "rateLimited":
            // Without Retry-After, end this attempt rather than retry too early.
            guard response.retryAfter != nil else { return .failed(Failure(text: problem.text, isTemporary: true)) }
            return retry(after: response.retryAfter, reason: problem.text)
        case _ where stage == .order && orderRequest?.replaces != nil && response.status < 500:
            orderRequest?.replaces = nil
            return nextStep()
        // The account was deleted or closed, or a different CA now serves this URL.
        case "accountDoesNotExist" where !isAccountNew && stage != .account,
            "unauthorized" where !isAccountNew && stage == .order:
            closedAccountURL = account.url
            account.url = nil
            resetOrder()
            stage = .account
            return nextStep()
        default: return nil
        }
    }

    /// Fails the order because the ACME server has closed the account or refuses to create it.
    private mutating func failAccount(_ text: String) -> Step {
        order = nil
        return .failed(Failure(text: text, closedAccountURL: closedAccountURL))
    }

    /// Retries after an invalid response, such as a proxy's error page.
    private mutating func handleInvalidResponse(_ response: Response) -> Step {
        let words = ACMEProblem.excerpt(of: response.body)
        let text = "invalid ACME response (status \(response.status))\(words.isEmpty ? "" : ": \(words)")"
        return retry(after: response.retryAfter, reason: text)
    }

    /// Retries the request with backoff.
    ///
    /// Gives up if the delay is too long or after too many attempts.
    private mutating func retry(after delay: Duration?, reason: String) -> Step {
        failedRequestCount += 1
        let wait = max(delay ?? .zero, .milliseconds(500) * (1 << failedRequestCount))
        // The response was lost, so poll the order to see whether it was finalized.
        if case .finalize = stage, pendingRequest == .signed { stage = .poll }
        guard wait <= Self.maxRetryDelay else {
            return .failed(Failure(text: reason, isTemporary: true, retryAfter: delay))
        }
        guard failedRequestCount < Self.maxConsecutiveFailures else { return abandonAttempt(reason) }
        return .wait(wait)
    }

    /// Continues although the server rejected the email address.
    private mutating func skipContactUpdate(_ reason: String) -> Step {
        emailRejectionReason = reason
        failedRequestCount = 0
        stage = stageAfterRegistration
        return nextStep()
    }

    /// Ends this attempt and leaves the order for the next one to resume.
    ///
    /// An order that stalls twice is replaced with a new one.
    private mutating func abandonAttempt(_ reason: String) -> Step {
        if stage == .contact, pendingRequest == .signed { return skipContactUpdate(reason) }
        if case .alternates(let urls) = stage { return choose([], from: Array(urls.dropFirst())) }
        let isAboutOrder = pendingRequest == .signed && ![.account, .order].contains(stage)
        if isAboutOrder, isResumedOrder { return fail(reason) }
        return .failed(Failure(text: reason, isTemporary: true))
    }

    /// Whether the order was placed by an earlier attempt.
    private var isResumedOrder: Bool { order != nil && order == orderRequest?.order }

    /// Handles a failed challenge.
    ///
    /// If the CA did not find the response, places a new order with the fallback challenge type.
    private mutating func challengeFailed(_ problem: ACMEProblem) -> Step {
        let mayTryOtherType = ["connection", "incorrectResponse", "tls", "unauthorized"].contains(problem.kind)
        guard let orderRequest, let other = orderRequest.fallbackChallenge, mayTryOtherType, finalizeRequestCount == 0
        else {
            return fail(problem.text)
        }
        firstChallengeError = "\(orderRequest.challenge.rawValue): \(problem.text)"
        self.orderRequest?.challenge = other
        self.orderRequest?.fallbackChallenge = nil
        resetOrder()
        return nextStep()
    }

    /// Fails the order permanently.
    private mutating func fail(_ text: String) -> Step {
        guard isResumedOrder else {
            order = nil
            let ways = firstChallengeError.map { "\($0); \(orderRequest?.challenge.rawValue ?? ""): " } ?? ""
            return .failed(Failure(text: ways + text))
        }
        // The order of an earlier attempt may have expired, so a new one is placed.
        resetOrder()
        return nextStep()
    }

    private mutating func resetOrder() {
        order = nil
        orderRequest?.order = nil
        challengeResponses = []
        isValidationRequested = false
        (failedRequestCount, pollCount, finalizeRequestCount) = (0, 0, 0)
        lastServerError = nil
        stage = .order
    }

    /// Polls the order again after `Retry-After`, or else with exponential backoff.
    private mutating func schedulePoll(_ response: Response) -> Step {
        pollCount += 1
        let backoff = min(Duration.seconds(5), .milliseconds(200) * (1 << min(pollCount, 5)))
        return .wait(min(max(response.retryAfter ?? backoff, backoff / 5), .seconds(60)))
    }
}
