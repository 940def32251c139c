package import Base

extension Route {
    /// The `openid` settings of a route or listener: login with an OpenID Connect provider.
    package struct OIDC: Sendable, Equatable {
        package var client: Client
        /// `allow`: a user must match one of these rules; empty, the default, allows every authenticated user.
        package var allowRules: [AllowRule] = []
        /// The claim that lists a user's groups.
        package var groupsClaim = "groups"
        /// `assume_email_verified`: whether an email address counts as verified if the provider does not say.
        package var assumesEmailVerified = false
        /// Maps backend request headers to the claims that supply their values.
        package var claimHeaders: [HeaderLine] = []
        /// The `jwt` settings that let API clients present a token instead of logging in, if any.
        @Boxed package var jwt: JWTAuth?

        package init(client: Client) {
            self.client = client
        }

        package var policy: Policy {
            Policy(
                issuer: client.issuer,
                allowRules: allowRules,
                groupsClaim: groupsClaim,
                assumesEmailVerified: assumesEmailVerified
            )
        }

        /// The `allow` rules for the users of one issuer, with the settings that give the rules their meaning.
        package struct Policy: Sendable, Equatable {
            var issuer: String
            package var allowRules: [AllowRule]
            package var groupsClaim: String
            package var assumesEmailVerified: Bool

            /// Whether `other` is the policy's issuer, with or without a final slash.
            package func covers(issuer other: String) -> Bool {
                other == issuer || other == issuer + "/" || other + "/" == issuer
            }
        }

        /// An OIDC client registration; routes with the same client share sessions.
        package struct Client: Sendable, Hashable {
            package var issuer: String
            package var id: String
            /// The OAuth client secret, which is never logged; nil for a public client.
            package var secret: String?
            /// The PEM file of CAs that verify the provider's certificate; nil uses the system trust store.
            package var caFile: String?
            package var scopes = ["openid", "email", "profile"]
            /// `login_parameters`: additional query parameters of the authorization request.
            package var loginParameters: [String: String] = [:]
            /// The path prefix of the `callback` and `sign_out` endpoints.
            package var endpointPathPrefix = "/oauth2"
            /// `session`: the maximum time before a user must log in again.
            package var sessionLifetime = Duration.seconds(12 * 3_600)
            /// `post_logout_url`: where the provider redirects after logout; nil for its own page.
            package var postLogoutURL: String?

            package init(issuer: String, id: String) {
                self.issuer = issuer
                self.id = id
            }
        }

        /// An `allow` rule: a user must satisfy every nonempty list by matching one of its values.
        package struct AllowRule: Sendable, Equatable {
            package var groups: [String]
            /// Lowercase domains of verified email addresses.
            package var emailDomains: [String]
            package var emails: [String] = []
            package var allowedValuesByClaim: [String: [String]]

            package init(
                groups: [String] = [],
                emailDomains: [String] = [],
                allowedValuesByClaim: [String: [String]] = [:]
            ) {
                self.groups = groups
                self.emailDomains = emailDomains
                self.allowedValuesByClaim = allowedValuesByClaim
            }
        }
    }

    package var oidc: OIDC? { if case .oidc(let settings) = self.authentication { settings } else { nil } }
}

extension Listener {
    /// Whether any route uses OIDC, or the listener has OIDC settings that Docker or Kubernetes routes would inherit.
    package var hasOIDC: Bool { access.isOIDC || routes.contains { $0.oidc != nil } }
}

extension Route.Host {
    /// Whether some host name matches both patterns.
    package func overlaps(_ other: Self) -> Bool {
        switch (self, other) {
        case (.exact, .exact): self == other
        case (.exact(let name), .wildcard(let suffix)), (.wildcard(let suffix), .exact(let name)):
            name.hasSuffix(".\(suffix)")
        case (.wildcard(let one), .wildcard(let two)): ".\(one)".hasSuffix(".\(two)") || two.hasSuffix(".\(one)")
        }
    }
}
