extension Route {
    /// The `openid` of a route or a listener: people sign in at a provider of OpenID Connect.
    package struct OpenID: Sendable, Equatable {
        package var client: Client
        /// `allow`: who meets one of them may enter; empty, the default, for all who can sign in.
        package var allowed: [Allowed] = []
        /// The claim that has a person's groups.
        package var groupsClaim = "groups"
        /// Header fields for the backend, each with the claim whose value it gets.
        package var claimHeaders: [HeaderLine] = []
        /// The `jwt` beside it, by which programs get in; nil for none.
        package var tokens: Tokens?

        /// What Apus is to a provider; routes with the same one share their sessions.
        package struct Client: Sendable, Hashable {
            package var issuer: String
            package var id: String
            /// Never logged; nil for a public client.
            package var secret: String?
            /// PEM file of the authorities that sign the provider's certificate; nil for the system's.
            package var authorities: String?
            package var scopes = ["openid", "email", "profile"]
            /// Below it are `callback` and `sign_out`.
            package var path = "/oauth2"
            /// `session`: after how long people sign in again at the latest.
            package var lifetime = Duration.seconds(12 * 3_600)
            /// `signed_out`: where the provider sends people who have signed out; nil for its own page.
            package var signedOut: String?
        }

        /// Conditions that must all hold; each has values of which one will do, and is empty where it is not given.
        package struct Allowed: Sendable, Equatable {
            package var groups: [String] = []
            /// Of verified email addresses, in lower case.
            package var domains: [String] = []
            package var emails: [String] = []
            package var claims: [String: [String]] = [:]
        }
    }

    package var openID: OpenID? { if case .openID(let signIn) = self.authentication { signIn } else { nil } }
}

extension Listener {
    /// Whether people sign in here; the listener's own `openid` counts for routes that are added later.
    package var hasOpenID: Bool { access.isOpenID || routes.contains { $0.openID != nil } }
}

extension Route.Host {
    /// Whether some name matches both.
    func overlaps(_ other: Self) -> Bool {
        switch (self, other) {
        case (.exact, .exact): self == other
        case (.exact(let name), .wildcard(let suffix)), (.wildcard(let suffix), .exact(let name)):
            name.hasSuffix(".\(suffix)")
        case (.wildcard(let one), .wildcard(let two)): ".\(one)".hasSuffix(".\(two)") || two.hasSuffix(".\(one)")
        }
    }
}
