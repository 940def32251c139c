import Cryptography

extension ACMEOrderStateMachine {
    /// Handles a request that got no response.
    mutating func requestFailed(_ reason: String) -> Step {
        retry(after: nil, reason: reason)
    }

    /// Handles the response to the pending request.
    mutating func received(_ response: Response) -> Step {
        if let fresh = response.nonce, !fresh.isEmpty { nonce = fresh }
        guard (200..<300).contains(response.status) else { return handleErrorResponse(response) }
        switch pendingRequestKind {
        case .directory:
            directory = CanonicalJSON.decode(ACMEDirectory.self, from: response.body)
            return directory == nil ? handleInvalidResponse(response) : nextStep()
        case .nonce:
            return nonce == nil ? retry(after: response.retryAfter, reason: "ACME server sent no nonce") : nextStep()
        case .signed:
            let step = handleSignedResponse(response)
            if step != nil { (consecutiveFailureCount, rejectedNonceCount) = (0, 0) }
            return step ?? handleInvalidResponse(response)
        }
    }

    /// Handles the response to a signed request; returns nil if it is invalid.
    private mutating func handleSignedResponse(_ response: Response) -> Step? {
        switch stage {
        case .account:
            guard let url = response.location else { return nil }
            let state = CanonicalJSON.decode(ACMEAccount.self, from: response.body)
            if let state, state.isDeactivatedOrRevoked {
                return failWithAccountError("ACME account is \(state.status ?? "closed")")
            }
            account.url = url
            isAccountNew = true
            // If the account already existed, the server ignored the submitted email address (RFC 8555 section 7.3.1).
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
            return handleOrderStatus(state, response)
        case .authorizations(let urls):
            guard let state = CanonicalJSON.decode(ACMEAuthorization.self, from: response.body) else { return nil }
            return handleAuthorizationStatus(state, remainingURLs: Array(urls.dropFirst()))
        case .failureReasons(let urls, let text):
            let problem = CanonicalJSON.decode(ACMEAuthorization.self, from: response.body)?.error
            return failWithAuthorizationError(problem, remainingURLs: Array(urls.dropFirst()), fallbackMessage: text)
        case .validate(let urls):
            stage = urls.count > 1 ? .validate(Array(urls.dropFirst())) : .poll
            return urls.count > 1 ? nextStep() : schedulePoll(response)
        case .fetch:
            // If the body is not a certificate, as with a proxy's error page, retry the download rather than fail the
            // ACME order. The caller validates the certificate.
            let isCertificate = String(decoding: response.body, as: UTF8.self).contains("-----BEGIN CERTIFICATE-----")
            guard isCertificate else { return nil }
            defaultChain = response.body
            return choosePreferredChain(response.body, alternateURLs: response.alternateChainURLs)
        case .alternates(let urls):
            return choosePreferredChain(response.body, alternateURLs: Array(urls.dropFirst()))
        }
    }

    /// Finishes if `chain` is the preferred chain.
    ///
    /// Otherwise tries the next alternate, and finally uses the default.
    private mutating func choosePreferredChain(_ chain: [UInt8], alternateURLs: [String]) -> Step {
        if orderRequest?.preferredChainRoot == nil
            || CertificateMetadata.chainRootIssuerName(of: chain) == orderRequest?.preferredChainRoot
        {
            return .issued(chain)
        }
        guard !alternateURLs.isEmpty else { return .issued(defaultChain) }
        stage = .alternates(alternateURLs)
        return nextStep()
    }

    private mutating func handleOrderStatus(_ fetchedOrder: ACMEOrder, _ response: Response) -> Step? {
        if let error = fetchedOrder.error { lastServerError = error.summary }
        switch fetchedOrder.status {
        case .ready:
            guard let url = fetchedOrder.finalize else { return nil }
            if case .finalize = stage {
                // The order was finalized, but its status does not show it yet.
                stage = .poll
                return schedulePoll(response)
            }
            guard finalizeRequestCount < Self.maxFinalizeRequests else {
                return abandonAttempt("ACME server did not start issuing the certificate after finalization")
            }
            finalizeRequestCount += 1
            stage = .finalize(url)
            return nextStep()
        case .valid:
            guard let url = fetchedOrder.certificate else {
                lastServerError = "ACME order is valid but has no certificate URL"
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
            guard let urls = fetchedOrder.authorizations, !urls.isEmpty else { return nil }
            stage = .authorizations(urls)
            pollCount += 1
            return pollCount == 1 ? nextStep() : schedulePoll(response)
        case .invalid:
            if let error = fetchedOrder.error { return challengeFailed(error) }
            let end =
                fetchedOrder.expires.flatMap { TimestampParser.parseRFC3339($0) == nil ? nil : "; expiry: \($0)" } ?? ""
            let text = "order is invalid and the ACME server gave no reason\(end)"
            return failWithAuthorizationError(
                nil,
                remainingURLs: fetchedOrder.authorizations ?? [],
                fallbackMessage: text
            )
        }
    }

    /// Fails with the first error in an invalid order's authorizations, or with `fallbackMessage` if there is none.
    private mutating func failWithAuthorizationError(
        _ problem: ACMEProblem?,
        remainingURLs: [String],
        fallbackMessage: String
    )
        -> Step
    {
        if let problem { return challengeFailed(problem) }
        guard !remainingURLs.isEmpty else { return fail(fallbackMessage) }
        stage = .failureReasons(remainingURLs, otherwise: fallbackMessage)
        return nextStep()
    }

    private mutating func handleAuthorizationStatus(_ fetchedAuthorization: ACMEAuthorization, remainingURLs: [String])
        -> Step?
    {
        switch fetchedAuthorization.status {
        case .valid:
            break
        case .pending:
            guard let (way, challenge) = chooseChallenge(among: fetchedAuthorization.challenges ?? []),
                let token = challenge.token
            else {
                let way = orderRequest?.challenge.rawValue ?? "challenge"
                return fail("ACME server offers no \(way) for \(fetchedAuthorization.identifier.value)")
            }
            guard ACMESyntax.isToken(token.utf8) else { return fail("ACME server sent a token that is not base64url") }
            if let error = challenge.error { lastServerError = error.summary }
            switch challenge.status {
            case "pending" where !isValidationRequested:
                let text = "\(token).\(account.thumbprint)"
                let challengeResponse = ChallengeResponse(
                    name: fetchedAuthorization.identifier.value,
                    token: token,
                    keyAuthorization: text,
                    challenge: way
                )
                challengeResponses.append((challengeResponse, challenge.url))
            // Treat an error on a pending challenge as a failure, since some ACME servers do not retry validation
            // unless asked.
            case "pending":
                if let error = challenge.error {
                    guard orderRequest?.fallbackChallengeType == nil else { return challengeFailed(error) }
                    return .failed(Failure(text: error.summary, isTemporary: true))
                }
            case "invalid": return challengeFailed(challenge.error ?? ACMEProblem())
            default: break
            }
        case .invalid, .deactivated, .expired, .revoked:
            if let error = fetchedAuthorization.error { return challengeFailed(error) }
            return fail("the ACME authorization is \(fetchedAuthorization.status.rawValue)")
        }
        if remainingURLs.isEmpty {
            stage = challengeResponses.isEmpty || isValidationRequested ? .poll : .provision
        } else {
            stage = .authorizations(remainingURLs)
        }
        return nextStep()
    }
}

extension ACMEOrderStateMachine {
    /// Chooses the challenge already in progress, or else the most preferred type that the server offers.
    ///
    /// Not every type is offered for every identifier: HashiCorp Vault validates IP addresses only on port 80.
    private mutating func chooseChallenge(
        among challenges: [ACMEAuthorization.Challenge]
    ) -> (way: ChallengeType, challenge: ACMEAuthorization.Challenge)? {
        for challenge in challenges {
            if let begun = challengeResponses.first(where: { $0.url == challenge.url }) {
                return (begun.challengeResponse.challenge, challenge)
            }
        }
        guard let orderRequest else { return nil }
        if let first = challenges.first(where: { $0.type == orderRequest.challenge.rawValue }) {
            return (orderRequest.challenge, first)
        }
        guard let other = orderRequest.fallbackChallengeType,
            let second = challenges.first(where: { $0.type == other.rawValue })
        else {
            return nil
        }
        // The fallback challenge type is now in use, so there is no further fallback.
        self.orderRequest?.fallbackChallengeType = nil
        if challengeResponses.isEmpty { self.orderRequest?.challenge = other }
        return (other, second)
    }
}

// MARK: Error responses

extension ACMEOrderStateMachine.Stage {
    fileprivate var isValidation: Bool { if case .validate = self { true } else { false } }
}

extension ACMEOrderStateMachine {
    private mutating func handleErrorResponse(_ response: Response) -> Step {
        let problem = ACMEProblem.parse(response.body)
        let reason = problem?.summary ?? "status \(response.status), \(ACMEProblem.excerpt(of: response.body))"
        if stage == .contact, pendingRequestKind == .signed,
            !["badNonce", "accountDoesNotExist"].contains(problem?.shortTypeName ?? "")
        {
            return skipContactUpdate(reason)
        }
        if case .alternates(let urls) = stage, pendingRequestKind == .signed {
            return choosePreferredChain([], alternateURLs: Array(urls.dropFirst()))
        }
        if let step = recover(from: problem, in: response) { return step }
        if stage == .order, response.status >= 500, consecutiveFailureCount >= Self.maxConsecutiveFailures - 2 {
            // The server may be failing on `replaces`, so the last request goes without it.
            orderRequest?.replacedCertificateID = nil
        }
        if case .failureReasons(let urls, let text) = stage, pendingRequestKind == .signed {
            return failWithAuthorizationError(nil, remainingURLs: Array(urls.dropFirst()), fallbackMessage: text)
        }
        let isFinal =
            pendingRequestKind == .signed && (400..<500).contains(response.status)
            && ![408, 429].contains(response.status)
        // For a resumed order that no longer exists, the server may send any error page.
        guard isFinal, problem != nil || stage == .poll && isResumedOrder else {
            return retry(after: response.retryAfter, reason: reason)
        }
        return stage == .account && problem?.shortTypeName == "unauthorized"
            ? failWithAccountError(reason) : fail(reason)
    }

    /// Recovers from an ACME error if possible, and otherwise returns nil.
    private mutating func recover(from problem: ACMEProblem?, in response: Response) -> Step? {
        guard let problem, pendingRequestKind == .signed else { return nil }
        switch problem.shortTypeName {
        case "badNonce":
            rejectedNonceCount += 1
            return rejectedNonceCount <= Self.maxNonceRetries
                ? nextStep() : retry(after: response.retryAfter, reason: problem.summary)
        case "orderNotReady" where pollCount < Self.maxNonceRetries:
            stage = .poll
            return schedulePoll(response)
        case "conflict" where stage.isValidation:
            // The server is already validating, after a request whose response was lost.
            (consecutiveFailureCount, rejectedNonceCount) = (0, 0)
            return handleSignedResponse(response)
        case "rateLimited":
            // Without Retry-After, end this attempt rather than retry too early.
            guard response.retryAfter != nil else { return .failed(Failure(text: problem.summary, isTemporary: true)) }
            return retry(after: response.retryAfter, reason: problem.summary)
        case _ where stage == .order && orderRequest?.replacedCertificateID != nil && response.status < 500:
            orderRequest?.replacedCertificateID = nil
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
    private mutating func failWithAccountError(_ message: String) -> Step {
        order = nil
        return .failed(Failure(text: message, closedAccountURL: closedAccountURL))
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
        consecutiveFailureCount += 1
        let wait = max(delay ?? .zero, .milliseconds(500) * (1 << consecutiveFailureCount))
        // The finalize request may have succeeded although its response was lost, so poll the order instead of resending it.
        if case .finalize = stage, pendingRequestKind == .signed { stage = .poll }
        guard wait <= Self.maxRetryDelay else {
            return .failed(Failure(text: reason, isTemporary: true, retryAfter: delay))
        }
        guard consecutiveFailureCount < Self.maxConsecutiveFailures else { return abandonAttempt(reason) }
        return .wait(wait)
    }

    /// Continues although the server rejected the email address.
    private mutating func skipContactUpdate(_ reason: String) -> Step {
        emailRejectionReason = reason
        consecutiveFailureCount = 0
        stage = stageAfterRegistration
        return nextStep()
    }

    /// Gives up on the ACME order for now, leaving it for a later attempt to resume.
    ///
    /// If the order was itself resumed from an earlier attempt, it is replaced with a new one instead.
    private mutating func abandonAttempt(_ reason: String) -> Step {
        if stage == .contact, pendingRequestKind == .signed { return skipContactUpdate(reason) }
        if case .alternates(let urls) = stage {
            return choosePreferredChain([], alternateURLs: Array(urls.dropFirst()))
        }
        let isAboutOrder = pendingRequestKind == .signed && ![.account, .order].contains(stage)
        if isAboutOrder, isResumedOrder { return fail(reason) }
        return .failed(Failure(text: reason, isTemporary: true))
    }

    /// Whether the order was placed by an earlier attempt.
    private var isResumedOrder: Bool { order != nil && order == orderRequest?.resumedOrderURL }

    /// Handles a failed ACME challenge.
    ///
    /// If the CA could not connect or got the wrong challenge response, places a new order with the fallback challenge
    /// type.
    private mutating func challengeFailed(_ problem: ACMEProblem) -> Step {
        let mayTryOtherType = ["connection", "incorrectResponse", "tls", "unauthorized"].contains(problem.shortTypeName)
        guard let orderRequest, let other = orderRequest.fallbackChallengeType, mayTryOtherType,
            finalizeRequestCount == 0
        else {
            return fail(problem.summary)
        }
        firstChallengeError = "\(orderRequest.challenge.rawValue): \(problem.summary)"
        self.orderRequest?.challenge = other
        self.orderRequest?.fallbackChallengeType = nil
        resetOrder()
        return nextStep()
    }

    /// Fails the order permanently.
    private mutating func fail(_ message: String) -> Step {
        guard isResumedOrder else {
            order = nil
            let ways = firstChallengeError.map { "\($0); \(orderRequest?.challenge.rawValue ?? ""): " } ?? ""
            return .failed(Failure(text: ways + message))
        }
        // The order of an earlier attempt may have expired, so a new one is placed.
        resetOrder()
        return nextStep()
    }

    private mutating func resetOrder() {
        order = nil
        orderRequest?.resumedOrderURL = nil
        challengeResponses = []
        isValidationRequested = false
        (consecutiveFailureCount, pollCount, finalizeRequestCount) = (0, 0, 0)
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
