import Access
import ApusConfiguration
import Base
import Certificates
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

/// Sends requests to the OpenID provider on behalf of one OIDC client.
final class OIDCProviderClient: Sendable {
    /// How long a discovery result, successful or not, stands for the provider's availability.
    private static let freshness = Duration.seconds(5)
    private static let timeouts = (description: Duration.seconds(3), tokens: Duration.seconds(10))
    /// The limit on concurrent requests, since anyone can submit bogus authorization codes.
    private static let requestsMax = 256

    private struct State {
        var http: HTTPClient?
        var look: (time: ContinuousClock.Instant, task: Task<Result<OIDCProviderMetadata, OIDCError>, Never>)?
        /// The result of the last successful discovery.
        var facts: OIDCProviderMetadata?
        var keys: (time: ContinuousClock.Instant, set: JWKSet)?
        var requests = 0
        var trouble: String?
    }

    let client: Route.OIDC.Client
    private let eventLoop: any EventLoop
    private let logger: Logger
    private let state = NIOLockedValueBox(State())

    init(_ client: Route.OIDC.Client, eventLoop: any EventLoop, logger: Logger) {
        (self.client, self.eventLoop, self.logger) = (client, eventLoop, logger)
    }

    /// Returns recently fetched metadata, sharing one request between callers.
    ///
    /// Throws if the provider is unavailable.
    func presentFacts() async throws(OIDCError) -> OIDCProviderMetadata {
        let task = self.state.withLockedValue { state in
            if let look = state.look, .now - look.time < Self.freshness { return look.task }
            let task = Task { await self.describe() }
            state.look = (.now, task)
            return task
        }
        return try await task.value.get()
    }

    /// Returns cached metadata of any age, fetching it if there is none.
    func facts() async throws(OIDCError) -> OIDCProviderMetadata {
        if let facts = self.state.withLockedValue({ $0.facts }) { return facts }
        return try await self.presentFacts()
    }

    private func describe() async -> Result<OIDCProviderMetadata, OIDCError> {
        do throws(OIDCError) {
            let document = try await self.get(
                OIDCProviderMetadata.place(of: self.client.issuer),
                timeout: Self.timeouts.description
            )
            let facts = try OIDCProviderMetadata(document: document, for: self.client)
            self.state.withLockedValue { ($0.facts, $0.trouble) = (facts, nil) }
            return .success(facts)
        } catch {
            self.tell(error)
            return .failure(error)
        }
    }

    /// Logs that the provider is unavailable, unless the reason is unchanged.
    private func tell(_ fault: OIDCError) {
        guard case .unavailable(let reason) = fault else { return }
        let isNews = self.state.withLockedValue { state in
            defer { state.trouble = reason }
            return state.trouble != reason
        }
        guard isNews else { return }
        self.logger.error(
            "OIDC provider unavailable; existing sessions remain valid",
            metadata: ["issuer": "\(self.client.issuer)", "reason": "\(reason)"]
        )
    }

    // MARK: Tokens

    /// Exchanges an authorization code or refresh token for tokens.
    func tokens(for grant: OIDCProviderMetadata.Pairs) async throws(OIDCError) -> OIDCTokenResponse {
        let facts = try await self.facts()
        do throws(OIDCError) {
            let answer = try await self.post(grant, to: facts.token, by: facts)
            return try OIDCTokenResponse(status: answer.status, body: answer.body)
        } catch {
            self.tell(error)
            throw error
        }
    }

    /// Returns the claims of the verified ID token, supplemented by the UserInfo endpoint.
    func claims(in tokens: OIDCTokenResponse, for session: OIDCSession) async throws(OIDCError) -> Claims {
        let (facts, now) = (try await self.facts(), Int(WallClock.seconds))
        let known = self.state.withLockedValue { $0.keys.flatMap { .now - $0.time < .seconds(300) ? $0.set : nil } }
        var claims = known.flatMap { try? tokens.identity(keys: $0, client: self.client, for: session, now: now) }
        if claims == nil {
            // The provider may have new keys.
            guard let keys = try? JWKSet(document: try await self.get(facts.keys)) else {
                let fault = OIDCError.unavailable("cannot load the provider's JWKS")
                self.tell(fault)
                throw fault
            }
            self.state.withLockedValue { $0.keys = (.now, keys) }
            claims = try tokens.identity(keys: keys, client: self.client, for: session, now: now)
        }
        guard let claims else { throw .refused("provider returned no ID token") }
        guard let place = facts.userInfo, let access = tokens.access else { return claims }
        let answer = try await self.send(
            place,
            fields: [("Authorization", "Bearer \(access)"), ("Accept", "application/json")]
        )
        guard answer.status < 500, answer.status != 429 else {
            throw .unavailable("UserInfo endpoint returned status \(answer.status)")
        }
        // Some providers reject access tokens meant for other audiences, and some return a signed response.
        guard answer.status == 200, let more = Claims(json: answer.body) else { return claims }
        guard more["sub"] == claims["sub"] else { throw .refused("UserInfo sub differs from the ID token") }
        return claims.adding(more)
    }

    /// Revokes a refresh token if the provider has a revocation endpoint (RFC 7009).
    func revoke(_ token: String) async {
        guard !token.isEmpty, let facts = try? await self.facts(), let place = facts.revocation else { return }
        _ = try? await self.post([("token", token), ("token_type_hint", "refresh_token")], to: place, by: facts)
    }

    // MARK: Requests

    private func get(_ url: String, timeout: Duration = OIDCProviderClient.timeouts.tokens) async throws(OIDCError) -> [UInt8] {
        let answer = try await self.send(url, fields: [("Accept", "application/json")], timeout: timeout)
        guard answer.status == 200 else { throw .unavailable("provider returned status \(answer.status)") }
        return answer.body
    }

    private func post(_ pairs: OIDCProviderMetadata.Pairs, to url: String, by facts: OIDCProviderMetadata) async throws(OIDCError)
        -> HTTPClient.Response
    {
        let request = facts.request(pairs)
        let answer = try await self.send(url, method: "POST", fields: request.fields, body: request.body)
        // A provider may advertise both client authentication methods but accept only one per client.
        let isClientRefused =
            answer.status == 401
            || answer.status == 400 && Claims(json: answer.body)?["error"] == .text("invalid_client")
        guard isClientRefused, let other = facts.withSecretInField else { return answer }
        return try await self.post(pairs, to: url, by: other)
    }

    private func send(
        _ url: String,
        method: String = "GET",
        fields: OIDCProviderMetadata.Pairs,
        body: [UInt8] = [],
        timeout: Duration = OIDCProviderClient.timeouts.tokens
    ) async throws(OIDCError) -> HTTPClient.Response {
        let count = self.state.withLockedValue { state in
            state.requests += 1
            return state.requests
        }
        defer { self.state.withLockedValue { $0.requests -= 1 } }
        guard count <= Self.requestsMax else { throw .unavailable("too many pending provider requests") }
        guard let address = HTTPURL(url) else { throw .unavailable("invalid provider endpoint URL") }
        do {
            return try await self.http().send(
                HTTPClient.Request(method: method, address, fields: fields, body: body, timeout: timeout)
            )
        } catch {
            throw .unavailable("provider request failed: \((error as? HTTPClient.Failure)?.text ?? "\(error)")")
        }
    }

    private func http() async throws -> HTTPClient {
        if let known = self.state.withLockedValue({ $0.http }) { return known }
        let made = try await NIOThreadPool.singleton.runIfActive {
            try HTTPClient(trusting: self.client.authorities, eventLoop: self.eventLoop)
        }
        self.state.withLockedValue { $0.http = made }
        return made
    }
}
