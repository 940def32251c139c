import ApusConfiguration
import Auth
import Base
import HTTPClient
import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Sends requests to the OpenID provider on behalf of one OIDC client.
final class OIDCProviderClient: Sendable {
    /// How long the result of an OIDC discovery request, successful or not, is cached.
    private static let discoveryCacheTTL = Duration.seconds(5)
    private static let timeouts = (discovery: Duration.seconds(3), tokens: Duration.seconds(10))
    /// The limit on concurrent requests to the OpenID provider, since anyone can submit bogus authorization codes.
    private static let maxConcurrentRequests = 256

    private struct State {
        var httpClient: HTTPClient?
        var discovery: (time: ContinuousClock.Instant, task: Task<Result<OIDCProviderMetadata, OIDCError>, Never>)?
        /// The provider metadata from the last successful OIDC discovery request.
        var metadata: OIDCProviderMetadata?
        var keys: (time: ContinuousClock.Instant, set: JWKSet)?
        /// The client authentication method that the token endpoint last accepted.
        var acceptedAuthMethod: OIDCProviderMetadata.ClientAuthMethod?
        var activeRequestCount = 0
        var lastError: String?
    }

    let clientSettings: Route.OIDC.Client
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let state = NIOLockedValueBox(State())

    init(_ client: Route.OIDC.Client, eventLoop: any EventLoop, logger: Logger) {
        (self.clientSettings, self.eventLoop, self.logger) = (client, eventLoop, logger)
    }

    /// Returns recently fetched metadata, sharing one request between callers.
    ///
    /// Throws if the provider is unavailable.
    func freshMetadata() async throws(OIDCError) -> OIDCProviderMetadata {
        let task = self.state.withLockedValue { state in
            if let discovery = state.discovery, .now - discovery.time < Self.discoveryCacheTTL {
                return discovery.task
            }
            let task = Task { await self.fetchDiscoveryDocument() }
            state.discovery = (.now, task)
            return task
        }
        return try await task.value.get()
    }

    /// Returns the cached provider metadata of any age, fetching it if there is none.
    func metadata() async throws(OIDCError) -> OIDCProviderMetadata {
        if let metadata = self.state.withLockedValue({ $0.metadata }) { return metadata }
        return try await self.freshMetadata()
    }

    private func fetchDiscoveryDocument() async -> Result<OIDCProviderMetadata, OIDCError> {
        do throws(OIDCError) {
            let document = try await self.get(
                OIDCProviderMetadata.discoveryURL(forIssuer: self.clientSettings.issuer),
                timeout: Self.timeouts.discovery
            )
            let metadata = try OIDCProviderMetadata(document: document, for: self.clientSettings)
            self.state.withLockedValue { ($0.metadata, $0.lastError) = (metadata, nil) }
            return .success(metadata)
        } catch {
            self.logUnavailable(error)
            return .failure(error)
        }
    }

    /// Logs that the OpenID provider is unavailable, unless the same reason was logged last time.
    private func logUnavailable(_ failure: OIDCError) {
        guard case .unavailable(let reason) = failure else { return }
        let hasChanged = self.state.withLockedValue { state in
            defer { state.lastError = reason }
            return state.lastError != reason
        }
        guard hasChanged else { return }
        self.logger.error(
            "OIDC provider unavailable; existing sessions remain valid",
            metadata: ["issuer": "\(self.clientSettings.issuer)", "reason": "\(reason)"]
        )
    }

    func logRejectedRefresh(of session: OIDCSession, _ failure: OIDCError) {
        let user = TextSanitizer.sanitize(JWTClaims(json: session.claimsJSON)?.displayName ?? "", maxBytes: 128)
        self.logger.info(
            "OIDC session ended because its token refresh was rejected",
            metadata: ["issuer": "\(self.clientSettings.issuer)", "user": "\(user)", "reason": "\(failure.message)"]
        )
    }

    // MARK: Tokens

    /// Exchanges an authorization code or refresh token for tokens.
    func requestTokens(for grant: OIDCProviderMetadata.NameValuePairs) async throws(OIDCError) -> OIDCTokenResponse {
        let metadata = try await self.metadata()
        do throws(OIDCError) {
            let response = try await self.post(grant, to: metadata.tokenEndpoint, using: metadata)
            let isRefresh = grant.contains { $0.name == "refresh_token" }
            return try OIDCTokenResponse(status: response.status, body: response.body, isTokenRefresh: isRefresh)
        } catch {
            self.logUnavailable(error)
            throw error
        }
    }

    /// Collects the user's claims from the verified tokens and the UserInfo endpoint.
    ///
    /// During a token refresh, claims that cannot be fetched are skipped. Failing would lose the new refresh token, and
    /// the old one is already spent.
    func claims(in tokens: OIDCTokenResponse, for session: OIDCSession) async throws(OIDCError) -> OIDCClaimSources {
        let (isRefresh, now) = (session.revision > 0, Int(WallClock.unixSeconds))
        var sources = OIDCClaimSources()
        do throws(OIDCError) {
            if tokens.idToken != nil || !isRefresh {
                sources.idToken = try await self.idTokenClaims(in: tokens, for: session, now: now)
            }
            let keys = if let cached = self.cachedSigningKeys { cached } else { try await self.fetchSigningKeys() }
            sources.accessToken = tokens.accessTokenClaims(keys: keys, client: self.clientSettings, now: now)
        } catch {
            guard isRefresh, case .unavailable = error else { throw error }
        }
        do throws(OIDCError) {
            sources.userInfo = try await self.userInfo(for: tokens)
        } catch {
            self.logUnavailable(error)
            guard isRefresh else { throw error }
            sources.isUserInfoUnavailable = true
        }
        return sources
    }

    private func idTokenClaims(in tokens: OIDCTokenResponse, for session: OIDCSession, now: Int) async throws(OIDCError)
        -> JWTClaims
    {
        if let keys = self.cachedSigningKeys,
            let claims = try? tokens.verifiedIDTokenClaims(
                keys: keys,
                client: self.clientSettings,
                for: session,
                now: now
            )
        {
            return claims
        }
        // Fetch the JWKS again, because the provider may have rotated its signing keys.
        return try tokens.verifiedIDTokenClaims(
            keys: try await self.fetchSigningKeys(),
            client: self.clientSettings,
            for: session,
            now: now
        )
    }

    private var cachedSigningKeys: JWKSet? {
        self.state.withLockedValue { $0.keys.flatMap { .now - $0.time < .seconds(300) ? $0.set : nil } }
    }

    private func fetchSigningKeys() async throws(OIDCError) -> JWKSet {
        guard let keys = try? JWKSet(document: try await self.get(self.metadata().jwksURI)) else {
            let failure = OIDCError.unavailable("cannot load the provider's JWKS")
            self.logUnavailable(failure)
            throw failure
        }
        self.state.withLockedValue { $0.keys = (.now, keys) }
        return keys
    }

    private func userInfo(for tokens: OIDCTokenResponse) async throws(OIDCError) -> JWTClaims? {
        guard let endpoint = try await self.metadata().userInfoEndpoint, let access = tokens.accessToken else {
            return nil
        }
        let response = try await self.send(
            endpoint,
            headers: [("Authorization", "Bearer \(access)"), ("Accept", "application/json")]
        )
        guard response.status < 500, response.status != 408, response.status != 429 else {
            throw .unavailable("UserInfo endpoint returned status \(response.status)")
        }
        // Ignore an unusable UserInfo response instead of failing: some providers reject access tokens meant for other
        // audiences, and some return a signed JWT instead of JSON.
        return response.status == 200 ? JWTClaims(json: response.body) : nil
    }

    /// Revokes a refresh token if the provider has a revocation endpoint (RFC 7009).
    func revokeRefreshToken(_ token: String) async {
        guard !token.isEmpty, let metadata = try? await self.metadata(), let endpoint = metadata.revocationEndpoint
        else { return }
        _ = try? await self.post(
            [("token", token), ("token_type_hint", "refresh_token")],
            to: endpoint,
            using: metadata
        )
    }

    // MARK: Requests

    private func get(_ url: String, timeout: Duration = OIDCProviderClient.timeouts.tokens) async throws(OIDCError)
        -> [UInt8]
    {
        let response = try await self.send(url, headers: [("Accept", "application/json")], timeout: timeout)
        guard response.status == 200 else { throw .unavailable("OIDC provider returned status \(response.status)") }
        return response.body
    }

    private func post(
        _ pairs: OIDCProviderMetadata.NameValuePairs,
        to url: String,
        using metadata: OIDCProviderMetadata
    )
        async throws(OIDCError)
        -> HTTPClient.Response
    {
        func attempt(_ method: OIDCProviderMetadata.ClientAuthMethod) async throws(OIDCError) -> HTTPClient.Response {
            let request = metadata.authenticatedRequest(formParameters: pairs, method: method)
            let response = try await self.send(url, method: "POST", headers: request.fields, body: request.body)
            if response.status == 200, url == metadata.tokenEndpoint {
                self.state.withLockedValue { $0.acceptedAuthMethod = method }
            }
            return response
        }
        // A provider may advertise both client authentication methods but accept only one per client.
        let (methods, accepted) = (metadata.clientAuthMethods, self.state.withLockedValue { $0.acceptedAuthMethod })
        let preferred = methods.first { $0 == accepted } ?? methods[0]
        let first = try await attempt(preferred)
        guard OAuthErrorResponse(status: first.status, body: first.body)?.mayNeedOtherClientAuthMethod == true,
            let other = methods.first(where: { $0 != preferred })
        else { return first }
        let second = try await attempt(other)
        // If the fallback client authentication method is rejected with `invalid_client`, return the first response,
        // which has the real error.
        return OAuthErrorResponse(status: second.status, body: second.body)?.isInvalidClient == true ? first : second
    }

    private func send(
        _ url: String,
        method: String = "GET",
        headers: OIDCProviderMetadata.NameValuePairs,
        body: [UInt8] = [],
        timeout: Duration = OIDCProviderClient.timeouts.tokens
    ) async throws(OIDCError) -> HTTPClient.Response {
        let count = self.state.withLockedValue { state in
            state.activeRequestCount += 1
            return state.activeRequestCount
        }
        defer { self.state.withLockedValue { $0.activeRequestCount -= 1 } }
        guard count <= Self.maxConcurrentRequests else { throw .unavailable("too many pending OIDC provider requests") }
        guard let address = HTTPURL(url) else { throw .unavailable("invalid OIDC provider endpoint URL") }
        do {
            return try await self.sharedHTTPClient().send(
                HTTPClient.Request(method: method, address, headers: headers, body: body, timeout: timeout)
            )
        } catch {
            throw .unavailable("OIDC provider request failed: \((error as? HTTPClient.Failure)?.text ?? "\(error)")")
        }
    }

    private func sharedHTTPClient() async throws -> HTTPClient {
        if let known = self.state.withLockedValue({ $0.httpClient }) { return known }
        let newClient = try await BlockingQueue.shared(for: self.clientSettings.caFile ?? "").run {
            try HTTPClient(trusting: self.clientSettings.caFile, eventLoop: self.eventLoop)
        }
        self.state.withLockedValue { $0.httpClient = newClient }
        return newClient
    }
}
