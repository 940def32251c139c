import Base
import Testing

@testable import ApusConfiguration
@testable import Auth

@Suite("OIDC claims")
struct OIDCClaimTests {
    private let settings = Route.OIDC(client: .init(issuer: "https://a.example", id: "site"))

    private func claims(_ members: String) throws -> JWTClaims {
        try #require(JWTClaims(json: Array(#"{"sub": "ann", \#(members)}"#.utf8)))
    }

    @Test(
        "rules match the shapes that providers use",
        arguments: [
            ("roles", "admin", #""roles": {"admin": {"1": "a.example"}}"#, true),
            ("roles", "admin", #""roles": {"admin": false}"#, false),
            ("access.a.example.roles", "admin", #""access": {"a.example": {"roles": ["admin"]}}"#, true),
            ("id", "9007199254740993", #""id": 9007199254740993"#, true),
            ("id", "9007199254740992", #""id": 9007199254740993"#, false),
            ("level", "2", #""level": 2.0"#, true),
            ("team", "a b", #""team": "a\nb""#, false),
        ]
    )
    func shapes(name: String, value: String, members: String, isAllowed: Bool) throws {
        var settings = self.settings
        settings.allowRules = [.init(allowedValuesByClaim: [name: [value]])]
        #expect(
            (OIDCAllowRuleEvaluator(try self.claims(members), policy: settings.policy).denialMessage == nil)
                == isAllowed
        )
    }

    @Test("a verification is never transferred to another address", arguments: ["email_verified", "xms_edov"])
    func verification(name: String) throws {
        let unverified = try self.claims(#""email": "boss@a.example""#)
        #expect(
            unverified.addingMissingClaims(try self.claims(#""email": "ann@b.example", "\#(name)": true"#))
                .isEmailVerified == nil
        )
        #expect(try self.claims(#""\#(name)": true"#).addingMissingClaims(unverified).isEmailVerified == nil)
    }

    @Test("headers keep digits and characters, except commas and control characters")
    func headers() throws {
        var settings = self.settings
        settings.claimHeaders = [.init(name: "x-groups", value: "groups")]
        let claims = try self.claims(#""groups": [12345678901234567890, "ü,\u0301b", "c\u0085d"]"#)
        #expect(
            claims.backendHeaders(for: settings).first?.value == Array("12345678901234567890,ü%2C\u{301}b,c d".utf8)
        )
        #expect(claims["groups"]?.headerValue == "12345678901234567890,ü%2C\u{301}b,c d")
    }

    @Test("a refresh during a UserInfo outage applies the new ID token and keeps the UserInfo claims")
    func userInfoOutage() throws {
        let tokens = try OIDCTokenResponse(status: 200, body: Array("{}".utf8), isTokenRefresh: true)
        var (session, sources) = (OIDCSession(), OIDCClaimSources())
        (sources.idToken, sources.userInfo) = (try self.claims(#""role": "admin""#), try self.claims(#""team": "a""#))
        try session.apply(tokens, claims: sources, now: 0)
        (sources.idToken, sources.userInfo, sources.isUserInfoUnavailable) = (
            try self.claims(#""level": 1"#), nil, true
        )
        try session.apply(tokens, claims: sources, now: 0)
        #expect(try JWTClaims(json: session.claimsJSON) == self.claims(#""level": 1, "team": "a""#))
    }

    @Test(
        "a refresh error is a rejection unless the provider or the client's secret is at fault",
        arguments: [
            (400, "", true), (401, "", true), (403, "user_blocked", true), (200, "bad_refresh_token", true),
            (404, "", false), (408, "", false), (429, "invalid_grant", false), (500, "invalid_grant", false),
            (400, "temporarily_unavailable", false), (401, "invalid_client", false),
        ]
    )
    func refreshError(status: Int, code: String, isRejection: Bool) throws {
        let body = code.isEmpty ? [] : Array(#"{"error": "\#(code)"}"#.utf8)
        let error = try #require(OAuthErrorResponse(status: status, body: body)).oidcError(isTokenRefresh: true)
        #expect((error == .rejected(error.message)) == isRejection)
    }

    @Test(
        "email verification may be a string or a digit",
        arguments: [(#""1""#, true), (#""True""#, true), ("1", true), (#""0""#, false), (#""False""#, false)]
    )
    func verificationSpelling(value: String, isVerified: Bool) throws {
        var settings = self.settings
        settings.claimHeaders = [.init(name: "x-email", value: "email")]
        let claims = try self.claims(#""email": "ann@a.example", "xms_edov": \#(value)"#)
        #expect(claims.isEmailVerified == isVerified)
        #expect(claims.backendHeaders(for: settings).count == (isVerified ? 1 : 0))
    }
}
