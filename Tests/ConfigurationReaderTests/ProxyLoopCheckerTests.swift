import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Pools that contain their own listener as a backend.
@Suite struct ProxyLoopCheckerTests {
    private func warnings(address: String, backend: String, route: String = "pool: api", kind: String = "http") throws
        -> [String]
    {
        let yaml = """
            listeners:
              web:
                address: "\(address)"
                protocol: \(kind)
                routes: [{\(route)}]
            pools:
              api:
                backends: [10.0.0.1:8000, "\(backend)"]
            """
        var found: [String] = []
        _ = try Configuration.load(
            yaml: yaml,
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { found.append("\($0)") }
        )
        return found
    }

    @Test(arguments: [
        ("0.0.0.0:80", "127.0.0.1:80"), ("[::]:80", "127.0.0.1:80"), ("[::]:80", "[::1]:80"),
        ("[::]:80", "localhost:80"),
        ("127.0.0.1:80", "localhost:80"), ("10.0.0.5:80", "10.0.0.5:80"), ("[2001:db8::1]:80", "[2001:db8:0::1]:80"),
        ("unix:/run/web", "unix:/run/web"),
    ])
    func aListenerAsItsOwnBackendWarns(address: String, backend: String) throws {
        let expected = """
            apus.yaml:8:31: warning: pools.api.backends[1]: is listeners.web itself, so requests would loop \
            forever; use the address of a backend
            """
        #expect(try warnings(address: address, backend: backend) == [expected])
        if !address.hasPrefix("unix") {
            #expect(try warnings(address: address, backend: backend, kind: "tcp") == [expected])
        }
    }

    @Test(arguments: [
        ("0.0.0.0:80", "127.0.0.1:81"), ("0.0.0.0:80", "10.0.0.5:80"), ("10.0.0.5:80", "127.0.0.1:80"),
        ("127.0.0.1:0", "127.0.0.1:1"), ("unix:/run/web", "unix:/run/app"), ("0.0.0.0:80", "app:80"),
    ])
    func otherBackendsDoNotWarn(address: String, backend: String) throws {
        #expect(try warnings(address: address, backend: backend) == [])
    }

    @Test func aRouteThatChangesTheRequestDoesNotWarn() throws {
        for route in ["rewrite: {host: b}, pool: api", "request_headers: {set: {x-inner: \"1\"}}, pool: api"] {
            #expect(try warnings(address: "0.0.0.0:80", backend: "127.0.0.1:80", route: route) == [])
        }
    }
}
