import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// The section `docker`.
@Suite struct DockerSectionTests {
    private func docker(_ text: String) throws -> DockerSourceSettings? {
        try load(Sample.minimal + "docker: \(text)\n").docker
    }

    @Test func itNamesAnEngineAndListeners() throws {
        #expect(try load(Sample.minimal).docker == nil)
        #expect(
            try docker("{listener: web}")
                == DockerSourceSettings(engineAddress: .unix("/run/docker.sock"), listenerNames: ["web"])
        )
        #expect(
            try docker("{socket: /run/user/1000/docker.sock, listener: [web]}")?.engineAddress
                == .unix("/run/user/1000/docker.sock")
        )
        #expect(
            try docker("{url: 'http://127.0.0.1:2375', listener: web}")?.engineAddress == .ip("127.0.0.1", port: 2375)
        )
        #expect(try docker("{url: 'http://proxy/', listener: web}")?.engineAddress == .host("proxy", port: 80))
        #expect(try docker("{url: 'http://[::1]:2375', listener: web}")?.engineAddress == .ip("::1", port: 2375))
    }

    @Test(arguments: [
        ("{}", "docker.listener: required key is missing; the listener that serves the containers' routes"),
        ("{listener: wep}", #"docker.listener: no listener is named "wep"; did you mean "web"?"#),
        (
            "{listener: web, socket: docker.sock}",
            "docker.socket: must be the absolute path of the engine's socket, "
                + "got docker.sock"
        ),
        (
            "{listener: web, socket: /run/docker.sock, url: 'http://a:1'}",
            "docker.socket: 'socket' and 'url' are mutually "
                + "exclusive; keep one"
        ),
        (
            "{listener: web, url: 'https://a:1'}",
            "docker.url: must begin with http://, since Apus has no client "
                + "certificate for Docker; use a socket proxy"
        ),
        ("{listener: web, url: 'http://a:1/v1'}", #"docker.url: must have no path; remove "/v1""#),
    ])
    func mistakesAreExplained(section: String, error: String) {
        let found = failures(of: Sample.minimal + "docker: \(section)\n")
        #expect(found.count == 1)
        #expect(found.first?.hasSuffix(": error: \(error)") == true)
    }

    @Test func onlyHTTPListenersAcceptContainerRoutes() {
        let yaml = """
            listeners: {dns: {address: "0.0.0.0:53", protocol: udp, pool: a}}
            pools: {a: {backends: [10.0.0.1:53]}}
            docker: {listener: dns}
            """
        #expect(failures(of: yaml).count == 1)
    }

    @Test func aDockerListenerNeedsNoRouteOrPool() throws {
        let yaml = "listeners: {web: {address: '0.0.0.0:80'}}\n"
        #expect(!failures(of: yaml).isEmpty)
        let configuration = try load(yaml + "docker: {listener: web}\n")
        #expect(configuration.listeners[0].routes == [])
        #expect(configuration.pools == [])
        #expect(failures(of: yaml + "docker: {listener: wep}\n").count == 1)
        let other = "listeners: {web: {address: '0.0.0.0:80'}, b: {address: '0.0.0.0:81'}}\ndocker: {listener: web}\n"
        #expect(failures(of: other).contains { $0.contains("listeners.b: must have either 'pool' or 'routes'") })
    }
}
