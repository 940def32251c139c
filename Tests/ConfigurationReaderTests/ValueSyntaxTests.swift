import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Every unambiguous spelling of a value is accepted.
@Suite struct ValueSyntaxTests {
    @Test(arguments: [
        ("90s", 90_000), (#""90s""#, 90_000), ("1m30s", 90_000), ("1m 30s", 90_000), ("90 s", 90_000),
        ("90sec", 90_000),
        ("90 seconds", 90_000), ("2min", 120_000), ("1h5m", 3_900_000), ("250msec", 250), ("1d", 86_400_000), ("0", 0),
    ])
    func durations(_ written: String, _ milliseconds: Int) throws {
        #expect(try load(Sample.root("drain: {notice: \(written)}")).drain.noticePeriod == .milliseconds(milliseconds))
    }

    @Test(arguments: [(nil, 5), (1, 5), (5, 12), (10, 15)] as [(Int?, Int)])
    func onlyTheDefaultNoticeFollowsProbes(_ interval: Int?, _ notice: Int) throws {
        let interval: Duration? = interval.map { .seconds($0) }
        let automatic = try load(Sample.root("drain: {deadline: 1s}")).drain
        #expect(automatic.noticePeriod(forProbeInterval: interval) == .seconds(notice))
        let explicit = try load(Sample.root("drain: {notice: 5s}")).drain
        #expect(explicit.noticePeriod(forProbeInterval: interval) == .seconds(5))
    }

    @Test(arguments: ["", "5", "1.5s", "5x", "30s1m", "5s5s", "5s5", "m", "-5s", "1m-5s", "99999999999999999h1m"])
    func invalidDurations(_ written: String) {
        #expect(QuantitySyntax.parseDuration(written) == nil)
    }

    @Test(arguments: [
        ("64KiB", 65_536), (#""64KiB""#, 65_536), ("64 KiB", 65_536), ("64kib", 65_536), ("64Ki", 65_536),
        ("1MiB", 1 << 20), ("2048B", 2_048), ("2048 bytes", 2_048),
    ])
    func sizes(_ written: String, _ bytes: Int) throws {
        #expect(
            try load(Sample.listener("limits: {header_size: \(written)}")).listeners[0].limits.maxHeadBytes == bytes
        )
    }

    @Test(arguments: ["", "64", "64k", "64KB", "64M", "1.5MiB", "64KiB1B", "i", "64i"])
    func invalidSizes(_ written: String) {
        #expect(QuantitySyntax.parseByteSize(written) == nil)
    }

    @Test(arguments: [
        ("true", true), ("True", true), ("yes", true), ("on", true), ("ON", true), (#""true""#, true), ("false", false),
        ("no", false), ("off", false), ("FALSE", false),
    ])
    func booleans(_ written: String, _ truth: Bool) throws {
        #expect(try load(Sample.pool("critical: \(written)")).pools[0].isRequiredForReadiness == truth)
        let sticky = try load(Sample.pool("sticky: {cookie: {secure: \(written)}}")).pools[0].stickySessions
        guard case .cookie(let cookie)? = sticky?.kind else {
            Issue.record("there is no cookie")
            return
        }
        #expect(cookie.secure == (truth ? .always : .never))
    }

    @Test(arguments: ["off", #""off""#, "no", "false", "Off"])
    func spellingsOfOff(_ written: String) throws {
        #expect(try load(Sample.root("admin: \(written)")).adminAddress == nil)
        let pool = try load(
            Sample.pool("passive_health: \(written)", "panic_threshold: \(written)", "retries: \(written)")
        ).pools[0]
        #expect(pool.passiveHealth == nil)
        #expect(pool.panicThresholdPercent == nil)
        #expect(pool.retries?.maxAttempts == 1)
    }

    /// JSON has no other way to write durations, sizes and words.
    @Test func aFileInJSON() throws {
        let json = """
            {"listeners":{"web":{"address":"0.0.0.0:8080","pool":"api","limits":{"body_size":"unlimited"}}},
            \t"pools":{"api":{"backends":["10.0.0.1:8000"],"keepalive":5,"queue":{"timeout":"2s"}}},
            \t"node":{"threads":"auto","max_memory":"1GiB"},"admin":"off"}
            """
        let yaml = """
            listeners: {web: {address: 0.0.0.0:8080, pool: api, limits: {body_size: unlimited}}}
            pools: {api: {backends: [10.0.0.1:8000], keepalive: 5, queue: {timeout: 2s}}}
            node: {threads: auto, max_memory: 1GiB}
            admin: off
            """
        #expect(try load(json) == load(yaml))
    }

    @Test func aSingleValueIsAListOfOne() throws {
        let several = Sample.routes("- {match: {methods: [GET]}, pool: api}")
        let single = several.replacing("- {match: {methods: [GET]}", with: "  {match: {methods: GET}")
        #expect(try load(single) == load(several))
        #expect(try load(Sample.backends("backends: 10.0.0.1:8000")) == load(Sample.minimal))
        #expect(try load(Sample.backends("backends: {address: 10.0.0.1:8000}")) == load(Sample.minimal))
    }

    @Test func textStaysText() throws {
        let conditions = #"{a: yes, b: 5 s, c: "off", d: 0x10, e: “x”, f: ~x}"#
        let yaml = Sample.routes("- {match: {headers: \(conditions)}, pool: api}")
        let values = try load(yaml).listeners[0].routes[0].match.headers.map(\.value)
        #expect(values == ["yes", "5 s", "off", "0x10", "“x”", "~x"].map { .exact($0) })
    }

    @Test(arguments: [
        (Sample.pool("balance: roundrobin"), "pools.api.balance", "algorithm"),
        (Sample.pool("servers: []"), "pools.api.servers", "backends"),
        (Sample.listener("listen: 80"), "listeners.web.listen", "address"),
        (Sample.listener("Bind: 80"), "listeners.web.Bind", "address"),
        (Sample.root("upstream: {}"), "upstream", "pools"),
        (Sample.root("frontend: {}"), "frontend", "listeners"),
    ])
    func keysOfOtherProducts(_ yaml: String, _ path: String, _ name: String) {
        let column = path.contains(".") ? 5 : 1
        #expect(
            failures(of: yaml) == ["apus.yaml:8:\(column): error: \(path): unknown key; did you mean \"\(name)\"?"]
        )
    }

    @Test func aSectionWithoutContentIsReportedWithARemedy() {
        let yaml = "listeners:\n  web: {address: 0.0.0.0:80, pool: api}\npools:\napi:\n  backends: [10.0.0.1:80]\n"
        #expect(
            failures(of: yaml) == [
                "apus.yaml:3:7: error: pools: must be a mapping of pools, got nothing; "
                    + "name at least one, indented below the key",
                "apus.yaml:4:1: error: api: unknown key; known keys are node, cluster, listeners, pools, health, admin, "
                    + "metrics, drain, log, resolver, certificates, traces, maps, docker, kubernetes, rollout, include",
            ]
        )
    }

    @Test func hintsAreGivenForTheFirstErrors() {
        let routes = (0..<100).map { "- {match: {path: /\($0)}, pool: apii}" }
        let errors = failures(
            of: Sample.pools + "listeners:\n  web:\n    address: 0.0.0.0:80\n    routes:\n"
                + routes.map { "      \($0)\n" }.joined()
        )
        #expect(errors.count == 100)
        #expect(errors.prefix(20).allSatisfy { $0.hasSuffix(#"no pool is named "apii"; did you mean "api"?"#) })
        #expect(errors.dropFirst(20).allSatisfy { $0.hasSuffix(#"no pool is named "apii""#) })
    }
}
