import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("The traces section") struct TracingSettingsTests {
    private func traces(_ text: String) throws -> TracingSettings {
        try #require(try load(Sample.root("traces: {to: \"http://a:1\", \(text)}")).tracing)
    }

    private func url(_ text: String) throws -> String? {
        try load(Sample.root("traces: {to: \"\(text)\"}")).tracing?.collectorURL
    }

    @Test(
        "the default OTLP path is appended",
        arguments: [
            ("http://127.0.0.1:4318", "http://127.0.0.1:4318/v1/traces"), ("HTTP://a/", "http://a/v1/traces"),
            ("https://a.example/otlp/", "https://a.example/otlp/v1/traces"),
            ("http://[::1]:4318", "http://[::1]:4318/v1/traces"), ("http://[::1]", "http://[::1]/v1/traces"),
            ("https://a/v1/traces", "https://a/v1/traces"), ("https://a/api/v0.2/traces", "https://a/api/v0.2/traces"),
            ("https://a/in?key=1", "https://a/in?key=1"),
        ]
    )
    func paths(written: String, url: String) throws { #expect(try self.url(written) == url) }

    @Test func all_keys_are_parsed() throws {
        let all = try self.traces(
            """
            sample: {share: 0.25%, header: X-Trace, parent: ignore}, headers: {authorization: Bearer x}, ca: /ca.pem, \
            attributes: {deployment.environment.name: test, number: 1}, queue: 1MiB
            """
        )
        #expect(
            all.sampling.ratePerMillion == 2_500 && all.sampling.controlHeader == "x-trace"
                && all.sampling.honorsTraceparent == false
        )
        #expect(all.exportHeaders == [.init(name: "authorization", value: "Bearer x")] && all.caFile == "/ca.pem")
        #expect(
            all.resourceAttributes == ["deployment.environment.name": "test", "number": "1"]
                && all.maxQueuedBytes == 1 << 20
        )
        #expect(try load(Sample.root("traces: off")).tracing == nil)
    }

    @Test(
        "sampling rates are exact",
        arguments: [("0%", 0), ("10%", 100_000), ("0.0001%", 1), ("12.5%", 125_000), ("100%", 1_000_000)]
    )
    func shares(written: String, millionths: Int) throws {
        #expect(try self.traces("sample: \(written)").sampling.ratePerMillion == millionths)
    }

    @Test func listeners_and_routes_override_sampling() throws {
        func listener(_ keys: String, traces: String = "traces: {to: \"http://a\", sample: 10%}") throws -> Listener {
            let web = "listeners: {web: {address: \"0.0.0.0:80\", \(keys)}}\n"
            return try load("\(web)\(Sample.pools)\(traces)\n").listeners[0]
        }
        #expect(try listener("pool: api").traceSampling?.ratePerMillion == 100_000)
        #expect(try listener("pool: api, traces: off").traceSampling == nil)
        let own = try listener("pool: api, traces: {parent: ignore}").traceSampling
        #expect(own?.ratePerMillion == 100_000 && own?.honorsTraceparent == false)
        #expect(try listener("pool: api, traces: 1%").traceSampling?.ratePerMillion == 10_000)
        #expect(try listener("pool: api, traces: 1%", traces: "").traceSampling == nil)
        let routes = try listener("routes: [{match: {path: /a}, respond: {}, traces: off}, {pool: api}]").routes
        #expect(routes.map(\.isTraced) == [false, true])
    }

    @Test(
        "errors include a remedy",
        arguments: [
            ("{}", "traces.to: required key is missing; the URL of a collector, such as http://127.0.0.1:4318"),
            ("{to: \"127.0.0.1:4318\"}", "write http://127.0.0.1:4318"),
            ("{to: \"grpc://a:4317\"}", "must be the URL of an OTLP/HTTP collector"),
            ("{to: \"http://a:b@c\"}", "put credentials in an 'authorization' entry of 'headers'"),
            ("{to: \"http://a:99999\"}", "the port must be 1 to 65535"), ("{to: \"http://\"}", "the host is missing"),
            ("{to: \"http://a\", sample: 0.1}", "write 0.1% for a percentage"),
            ("{to: \"http://a\", sample: 101%}", "must be a percentage from 0% to 100%"),
            ("{to: \"http://a\", sample: {parent: trust}}", "must be follow or ignore"),
            ("{to: \"http://a\", headers: {host: b}}", "host is set by Apus; leave it out"),
            ("{to: \"http://a\", queue: 1KiB}", "must be 1MiB to 1GiB"),
        ]
    )
    func reportsErrors(section: String, text: String) {
        let found = failures(of: Sample.root("traces: \(section)"))
        #expect(found.count == 1 && found.first?.contains(text) == true, "\(found)")
    }
}
