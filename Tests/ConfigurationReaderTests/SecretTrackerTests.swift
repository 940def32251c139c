import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct SecretTrackerTests {
    private func host(_ route: String, value: String) -> FakeHost {
        let yaml = """
            x-value: &value '${env:V}'
            listeners: {body: {address: "127.0.0.1:80", routes: [{\(route)}]}}
            pools: {main: {backends: ["10.0.0.1:80"]}}
            """
        return FakeHost(files: ["a.yaml": yaml], variables: ["V": value])
    }

    @Test(arguments: [
        ("request_headers: {set: {port: 'a ${env:V}'}}, pool: main", true),
        ("rewrite: {query: {set: {k: *value}}}, pool: main", true),
        ("match: {path: '/${env:V}'}, pool: main", true), ("respond: {body: *value}", true),
        ("jwt: {jwks_url: 'https://a/${env:V}', audience: a}, pool: main", true),
        ("jwt: {jwks_url: 'https://${env:V}/a', audience: a}, pool: main", false),
        ("pool: *value", false), ("match: {host: *value}, pool: main", false),
        ("respond: {body: '${env:UNSET|main}'}", false),
    ])
    func useDecides(route: String, isSecret: Bool) throws {
        #expect(
            try host(route, value: "main").load("a.yaml").secrets.redact("main") == (isSecret ? "(hidden)" : "main")
        )
    }

    @Test func urlKeepsItsAddress() throws {
        let url = "https://a.example:8443/token?key=1"
        let secrets = try host("jwt: {jwks_url: *value, audience: a}, pool: main", value: url).load("a.yaml").secrets
        #expect(secrets.redact(url) == "https://a.example:8443(hidden)?(hidden)")
    }

    @Test(arguments: ["hunter2", "hunter2\n\"", "hunter2" + String(repeating: "x", count: 500)])
    func errorsHideTheValue(value: String) {
        let failures = host("rewrite: {path: *value}, pool: main", value: value).failures(of: "a.yaml")
        #expect(!failures.isEmpty && !failures.joined().contains("hunter2"))
    }

    @Test(arguments: ["a/b c%", "a%2Fb%20c%25", "a%2fb+c%25", "a/b c%de"])
    func encodedAndOverlappingValues(text: String) {
        #expect(Secrets(["a/b c%", "c%de", "k"]).redact("k=\(text)&é") == "k=(hidden)&é")
    }

    @Test func partOfAValueIsHidden() throws {
        #expect(
            try host("respond: {body: *value}", value: "hunter2?").load("a.yaml").secrets.redact("/hunter2")
                == "/(hidden)"
        )
    }

    @Test func listsWithHiddenPathsKeepDistinctNames() {
        let names = ["europe", "america"].map { region in
            var list = Pool.RemoteList(url: "http://a/\(region)/web")
            list.hide(Secrets([region]))
            return list.displayName
        }
        #expect(names[0] != names[1] && names.allSatisfy { $0.hasPrefix("http://a/(hidden)/web#") })
    }
}
