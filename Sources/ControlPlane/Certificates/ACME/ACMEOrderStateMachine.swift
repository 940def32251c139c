import Base
import Cryptography

/// A sans-I/O state machine that registers an ACME account and optionally orders a certificate (RFC 8555).
///
/// It consumes responses and returns the next step. Only one request is pending at a time.
struct ACMEOrderStateMachine: Sendable {
    /// A request to send.
    ///
    /// Report the result with ``received(_:)`` or ``requestFailed(_:)``.
    struct Request: Sendable, Equatable {
        /// The HTTP methods that the protocol uses.
        enum ACMEMethod: String, Sendable { case get = "GET", head = "HEAD", post = "POST" }

        var method: ACMEMethod
        var url: String
        /// The JWS of a POST, otherwise empty.
        var body: [UInt8] = []
    }

    /// The parts of an HTTP response that ACME uses.
    struct Response: Sendable {
        var status: Int
        var body: [UInt8] = []
        /// The value of the `Replay-Nonce` header.
        var nonce: String?
        /// The value of the `Location` header.
        var location: String?
        /// `Retry-After`, as a time from now.
        var retryAfter: Duration?
        /// The URLs of the same certificate with other chains (`Link` with `rel="alternate"`).
        var alternateChainURLs: [String] = []
    }

    /// The ACME challenge types, which prove control of a name.
    enum ChallengeType: String, Sendable, Codable {
        /// Validation through a token served over HTTP on port 80.
        case http = "http-01"
        /// Validation through a challenge certificate served on port 443 (RFC 8737).
        case tls = "tls-alpn-01"
        /// A DNS TXT record.
        case dns = "dns-01"
    }

    /// The response to a challenge, which proves control over a name.
    struct ChallengeResponse: Sendable, Equatable {
        /// The domain name being validated, without the `*.` of a wildcard.
        var name: String
        /// The challenge token.
        var token: String
        /// The key authorization that the CA expects.
        var keyAuthorization: String
        /// The challenge type.
        var challenge = ChallengeType.http
        /// The text of the TXT record `_acme-challenge.NAME`.
        var txtRecordValue: String { Base64.encodedString(of: SHA256.hash(Array(keyAuthorization.utf8)), as: .url) }
        /// The key under which cluster members share the challenge response: the type and domain name for TLS-ALPN-01,
        /// otherwise the token.
        var clusterLookupKey: String { challenge == .tls ? "\(challenge.rawValue) \(name)" : token }
    }

    /// The certificate to order.
    struct OrderRequest: Sendable {
        /// The DNS names, which may begin with `*.`, and IP addresses.
        var names: [String]
        /// The certificate signing request in DER.
        var csrDER: [UInt8]
        /// The URL of an earlier order with the same CSR to resume, or nil to place a new one.
        var resumedOrderURL: String?
        /// The identifier (RFC 9773) of the certificate being replaced.
        ///
        /// CAs may have higher rate limits for renewals.
        var replacedCertificateID: String?
        /// The preferred challenge type.
        var challenge: ChallengeType
        /// The challenge type to try if the CA cannot validate the preferred one.
        var fallbackChallengeType: ChallengeType?
        /// The ACME certificate profile, or nil for the CA's default.
        var profile: String?
        /// The common name of the preferred chain's root CA, or nil for any.
        var preferredChainRoot: String?
    }

    /// The caller's next action.
    enum Step: Sendable, Equatable {
        case send(Request)
        /// Wait, then call ``ACMEOrderStateMachine/resume()``.
        case wait(Duration)
        /// Publish these challenge responses, then call ``ACMEOrderStateMachine/resume()``.
        case provision([ChallengeResponse])
        /// Finished: the account exists and no certificate was requested.
        case registered
        /// Finished with this PEM certificate chain.
        case issued([UInt8])
        /// Finished without a certificate.
        case failed(Failure)
    }

    /// Why an order failed.
    struct Failure: Error, Sendable, Equatable {
        /// A one-line, operator-facing description of why the order failed.
        var text: String
        /// Whether the order can be continued later.
        var isTemporary = false
        /// Whether the CA has issued the certificate, so that a retry downloads it again instead of ordering a duplicate.
        var isIssued: Bool = false
        /// The delay that the server requested before the next attempt.
        var retryAfter: Duration?
        /// The URL of the ACME account that the server has closed, if a new account is needed.
        var closedAccountURL: String?
    }

    /// The purpose of the next signed request.
    enum Stage: Sendable, Equatable {
        /// Create the account, or look it up by its key.
        case account
        /// Update the account's email address.
        case contact
        case order
        /// Poll the order, which may be from an earlier attempt.
        case poll
        /// Fetch the authorizations at these URLs.
        case authorizations([String])
        /// Fetch the authorizations at these URLs to learn why the order failed; `otherwise` is reported if none gives
        /// a reason.
        case failureReasons([String], otherwise: String)
        /// Wait for the caller to publish the challenge responses.
        case provision
        /// Ask the server to validate the challenges at these URLs.
        case validate([String])
        /// Send the CSR to this URL.
        case finalize(String)
        /// Download the certificate from this URL.
        case fetch(String)
        /// Download alternate chains from these URLs until the preferred one is found.
        case alternates([String])
    }

    enum RequestKind: Sendable { case directory, nonce, signed }

    /// The number of consecutive failed ACME requests that ends an attempt to order a certificate.
    static let maxConsecutiveFailures = 4
    /// The maximum number of retries after `badNonce`.
    static let maxNonceRetries = 20
    /// The longest retry delay.
    ///
    /// If the server asks for more, the attempt ends.
    static let maxRetryDelay = Duration.seconds(20)
    /// The maximum number of finalize requests per order.
    static let maxFinalizeRequests = 10

    /// The account, whose ``ACMEAccountKey/url`` is set once it is known.
    var account: ACMEAccountKey
    /// The order's URL; nil before it is placed and after a permanent failure.
    var order: String?
    let directoryURL: String
    let email: String?
    /// The email address registered with the ACME server.
    var registeredEmail: String?
    /// Why the server rejected the email address.
    ///
    /// The order continues regardless.
    var emailRejectionReason: String?
    let binding: ACMEAccountKey.ExternalAccountBinding?
    var orderRequest: OrderRequest?
    var stage: Stage
    var pendingRequestKind = RequestKind.directory
    var directory: ACMEDirectory?
    var nonce: String?
    /// The number of consecutive failed requests.
    var consecutiveFailureCount = 0
    var rejectedNonceCount = 0
    /// The number of times the unfinished order was polled.
    var pollCount = 0
    var finalizeRequestCount = 0
    /// The CA's default certificate chain, kept while searching the alternates for the preferred one.
    var defaultChain: [UInt8] = []
    /// Why the first challenge type failed.
    var firstChallengeError: String?
    /// The server's latest non-fatal error for a challenge or the order.
    var lastServerError: String?
    /// The original account's URL, once the server no longer recognizes it.
    var closedAccountURL: String?
    /// Whether the ACME account was created during this attempt.
    var isAccountNew = false
    var challengeResponses: [(challengeResponse: ChallengeResponse, url: String)] = []
    /// Whether the server was asked to validate the challenges.
    var isValidationRequested = false

    /// Creates a state machine.
    ///
    /// Call ``resume()`` to start it.
    ///
    /// - Parameters:
    ///   - directory: The ACME directory URL.
    ///   - account: The account, with or without a URL.
    ///   - email: The operator's contact address.
    ///   - registeredEmail: The address that the server has for this account.
    ///   - binding: The external account binding for a new account.
    ///   - orderRequest: The certificate to order, or nil to only register.
    init(
        directory: String,
        account: ACMEAccountKey,
        email: String? = nil,
        registeredEmail: String? = nil,
        binding: ACMEAccountKey.ExternalAccountBinding? = nil,
        orderRequest: OrderRequest?
    ) {
        self.directoryURL = directory
        self.account = account
        self.email = email
        self.registeredEmail = registeredEmail
        self.binding = binding
        self.orderRequest = orderRequest
        self.order = orderRequest?.resumedOrderURL
        self.stage = .account
        if account.url != nil { self.stage = self.stageAfterRegistration }
    }

    /// The stage to enter once the ACME account is registered.
    var stageAfterRegistration: Stage {
        email != registeredEmail && emailRejectionReason == nil ? .contact : order == nil ? .order : .poll
    }

    /// Starts, or continues after a wait or after the challenge responses are published.
    mutating func resume() -> Step {
        if case .provision = stage {
            isValidationRequested = true
            stage = .validate(challengeResponses.map(\.url))
        }
        return nextStep()
    }

    /// Returns the caller's next action, which is usually the ACME request for the current stage.
    mutating func nextStep() -> Step {
        guard let directory else {
            pendingRequestKind = .directory
            return .send(Request(method: .get, url: directoryURL))
        }
        if case .provision = stage { return .provision(challengeResponses.map(\.challengeResponse)) }
        if ![.account, .contact].contains(stage), orderRequest == nil { return .registered }
        if stage == .order, let profile = orderRequest?.profile, directory.meta?.profiles?[profile] == nil {
            let offered = directory.meta?.profiles?.keys.sorted().joined(separator: ", ") ?? "none"
            return .failed(Failure(text: "ACME server has no profile \(profile); available: \(offered)"))
        }
        guard let nonce else {
            pendingRequestKind = .nonce
            // Alternate between HEAD and GET when retrying the nonce request, since an intermediate proxy may intercept
            // one of them.
            return .send(
                Request(method: consecutiveFailureCount.isMultiple(of: 2) ? .head : .get, url: directory.newNonce)
            )
        }
        self.nonce = nil
        pendingRequestKind = .signed
        let (url, payload) = nextSignedRequest(directory)
        return .send(
            Request(
                method: .post,
                url: url,
                body: ACMERequestSigner.signedBody(payload, url: url, nonce: nonce, account: account)
            )
        )
    }

    /// The URL and the payload of the next signed request.
    private func nextSignedRequest(_ directory: ACMEDirectory) -> (url: String, payload: [UInt8]) {
        switch stage {
        case .account: (directory.newAccount, CanonicalJSON.encode(newAccount(directory)))
        case .contact: (account.url ?? directory.newAccount, CanonicalJSON.encode(["contact": contact ?? []]))
        case .order: (directory.newOrder, CanonicalJSON.encode(newOrder(directory)))
        case .poll, .provision: (order ?? directory.newOrder, [])
        case .authorizations(let urls), .failureReasons(let urls, _), .alternates(let urls): (urls.first ?? "", [])
        case .validate(let urls): (urls.first ?? "", Array("{}".utf8))
        case .finalize(let url):
            (url, CanonicalJSON.encode(["csr": Base64.encodedString(of: orderRequest?.csrDER ?? [], as: .url)]))
        case .fetch(let url): (url, [])
        }
    }

    private var contact: [String]? { email.map { ["mailto:\($0)"] } }

    private struct NewAccount: Encodable {
        var termsOfServiceAgreed = true
        var contact: [String]?
        var externalAccountBinding: ExternalAccountBindingJWS?

        private enum CodingKeys: String, CodingKey { case termsOfServiceAgreed, contact, externalAccountBinding }
    }

    private func newAccount(_ directory: ACMEDirectory) -> NewAccount {
        NewAccount(
            contact: contact,
            externalAccountBinding: binding.map {
                ACMERequestSigner.externalAccountBindingJWS($0, accountKey: account.key, url: directory.newAccount)
            }
        )
    }

    private struct NewOrder: Encodable {
        struct Identifier: Encodable {
            var type: String
            var value: String

            private enum CodingKeys: String, CodingKey { case type, value }
        }

        var identifiers: [Identifier]
        var profile: String?
        var replaces: String?

        private enum CodingKeys: String, CodingKey { case identifiers, profile, replaces }
    }

    private func newOrder(_ directory: ACMEDirectory) -> NewOrder {
        NewOrder(
            identifiers: (orderRequest?.names ?? []).map {
                .init(type: IPAddress($0) == nil ? "dns" : "ip", value: $0)
            },
            profile: orderRequest?.profile,
            replaces: directory.renewalInfo == nil ? nil : orderRequest?.replacedCertificateID
        )
    }
}
