import ApusConfiguration
import Testing

@testable import Import

@Suite("Imported values beyond the limits of Apus") struct SettingRangeTests {
    private func imported(upstream: String = "server 10.0.0.1;", server: String = "") throws -> Imported {
        try nginx("upstream app { \(upstream) } server { listen 80; \(server) location / { proxy_pass http://app; } }")
    }

    @Test(
        "weights keep their ratios, or the rounding is reported",
        arguments: [
            (["weight=900", "weight=100"], [9, 1], false), (["weight=200", "weight=100"], [200, 100], false),
            (["weight=1000", "weight=500", ""], [256, 128, 1], true),
            (["weight=600", "down weight=7", "weight=300"], [2, 0, 1], false),
            (["weight=3", "", "backup weight=9999"], [3, 1, 1], false),
        ]
    )
    func weights(options: [String], weights: [Int], isReported: Bool) throws {
        let result = try imported(upstream: options.enumerated().map { "server 10.0.0.\($0 + 1) \($1);" }.joined())
        #expect(result.configuration.pools[0].backends.map(\.weight) == weights)
        #expect(result.remarks == (isReported ? ["1 changed pools.app.backends"] : []))
    }

    @Test(
        "a value is replaced by the limit and reported",
        arguments: [
            ("proxy_read_timeout 7d;", "response", "168h", "24h"),
            ("keepalive_time 25h;", "connection_age", "25h", "24h"),
            ("large_client_header_buffers 4 512k;", "header_size", "2MiB", "1MiB"),
            ("keepalive_requests 4294967295;", "requests_per_connection", "4294967295", "1000000000"),
        ]
    )
    func limits(directive: String, key: String, old: String, new: String) throws {
        let result = try imported(server: directive)
        #expect(result.yaml.contains("\(key): \(new)"))
        let advice = result.outcome.diagnostics.filter { $0.directive.hasSuffix(key) }.map(\.advice)
        #expect(advice == ["\(old) is out of range; Apus uses \(new)"])
    }

    @Test(
        "an nginx value without an equivalent is reported",
        arguments: [
            ("server 10.0.0.1 fail_timeout=0;", "", "fail_timeout=0"),
            ("server 10.0.0.1;", "keepalive_timeout 0;", "keepalive_timeout 0"),
            ("server 10.0.0.1; sticky cookie id expires=max;", "", "sticky.cookie.ttl"),
            ("server 10.0.0.1 max_conns=99999999999; queue 9;", "", "max_connections"),
        ]
    )
    func reportedNginxValues(upstream: String, server: String, subject: String) throws {
        let remarks = try imported(upstream: upstream, server: server).remarks
        #expect(remarks.map { $0.hasSuffix(subject) } == [true], "\(remarks)")
    }

    @Test(
        "an HAProxy value without an equivalent is reported",
        arguments: [
            "cookie S insert maxlife 3s", "cookie S insert attr Max-Age=9", "balance random(5)",
            "server b 10.0.0.2:80 slowstart 5s",
        ]
    )
    func reportedHAProxyValues(line: String) throws {
        let remarks = try site("", backend: "server a 10.0.0.1:80\n" + line).remarks
        #expect(remarks.map { $0.hasSuffix(line.suffix(9)) } == [true], "\(remarks)")
    }

    @Test("a long slow start gets the longest window")
    func longSlowStart() throws {
        #expect(
            try site("", backend: "server a 10.0.0.1:80 check slowstart 2h").configuration.pools[0].slowStart?.window
                == .seconds(3_600)
        )
    }

    @Test("a disabled timeout leaves other timeouts unchanged")
    func disabledTimeout() throws {
        let result = try site("", backend: "server a 10.0.0.1:80\ntimeout connect 2s\ntimeout server 0")
        #expect(result.yaml.contains("timeouts: {connect: 2s, response: 24h, idle: 24h}"))
    }

    @Test("a sticky cookie may last longer than a timeout")
    func cookieLifetime() throws {
        #expect(try imported(upstream: "server 10.0.0.1; sticky cookie id expires=30d;").yaml.contains("ttl: 720h"))
    }

    @Test("backup servers beyond the last level share it")
    func backupLevels() throws {
        let backups = (1...17).map { "server b\($0) 10.0.1.\($0):80 backup" }.joined(separator: "\n")
        let result = try site("", backend: "server a 10.0.0.1:80\n" + backups)
        #expect(result.configuration.pools[0].backends.suffix(3).map(\.backupLevel) == [15, 16, 16])
        #expect(result.remarks == ["1 changed pools.app.backends[17].backup"])
    }
}
