import Testing

@testable import Harness

@Suite("Unusual requests on a listener with OIDC") struct OIDCRequestTests {
    @Test("a client cannot send an identity header with a dot for the hyphen")
    func dottedIdentityHeader() async throws {
        try await SignInSite.run { site, browser in
            try await browser.signIn()
            try browser.open("/", "X.Groups: admins", "X.Other: 1")
            let request = try #require(site.backend.requests.last)
            #expect(request["x.groups"] == nil && request["x.other"] == "1" && request["x-groups"] == "ops")
        }
    }
}
