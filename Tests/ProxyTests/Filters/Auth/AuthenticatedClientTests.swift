import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct AuthenticatedClientTests {
    @Test(arguments: [
        (["Remote-User: ann", "Remote-Groups: users"], "ann"),
        (["X-authentik-groups: a", "X-authentik-username: ann", "X-authentik-email: a@b"], "ann"),
        (["X-Auth-Request-Access-Token: secret", "X-Auth-Request-Email: a@b", "X-Auth-Request-User: ann"], "ann"),
        (["Authorization: Bearer secret", "X-Auth-Request-Email: a@b"], "a@b"),
        (["X_User: ", "x_user_id: 7"], "7"), (["X-User-Token: secret"], ""), ([], ""),
    ])
    func logged_user_comes_from_identity_headers_and_is_never_a_secret(lines: [String], user: String) {
        let fields = lines.map { line in
            let parts = line.split(separator: ": ", omittingEmptySubsequences: false).map { String($0) }
            return (name: parts[0], value: Array(parts[1].utf8))
        }
        #expect(AuthenticatedClient(fields).userName == user)
        #expect(AuthenticatedClient(fields, fallback: "sub").userName == (user.isEmpty ? "sub" : user))
    }
}
