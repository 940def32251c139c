import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Entries of `backends` with options or external lists.
@Suite("Backends in the configuration")
struct BackendSourceTests {
    private func pool(_ backends: String) throws -> Pool {
        try #require(try load(Sample.backends("backends: \(backends)")).pools.first)
    }

    @Test("a backup has level 1 unless a number is given")
    func backups() throws {
        let pool = try pool(
            """
            [a:1, {address: "b:1", backup: true}, {address: "c:1", backup: 2}, {address: "d:1", backup: false}]
            """
        )
        #expect(pool.backends.map(\.backupLevel) == [0, 1, 2, 0])
    }

    @Test("a host name uses all its addresses by default")
    func addresses() throws {
        let pool = try pool(#"[a:1, {address: "b:1", addresses: one}, {address: "c:1", addresses: all}]"#)
        #expect(pool.backends.map(\.addressSelection) == [.all, .one, .all])
    }

    @Test(
        "an external list may be the only entry",
        arguments: [
            ("{srv: _http._tcp.app.example}", Pool.BackendSource.Kind.srvRecords("_http._tcp.app.example")),
            ("{srv: app.service.consul.}", .srvRecords("app.service.consul.")),
            ("{file: /etc/apus/web.backends.yaml}", .file("/etc/apus/web.backends.yaml")),
            ("{url: \"https://a.example/web\"}", .url(Pool.RemoteList(url: "https://a.example/web"))),
        ]
    )
    func alone(backends: String, kind: Pool.BackendSource.Kind) throws {
        let pool = try pool(backends)
        #expect(pool.backends == [])
        #expect(pool.backendSources == [Pool.BackendSource(kind: kind, backendDefaults: .externalListDefaults)])
    }

    @Test("a list entry sets defaults for its backends")
    func template() throws {
        let pool = try pool(
            "[a:1, {srv: x, weight: 5, max_connections: 7, zone: z, backup: 3, addresses: one}, b:1, {file: /x, weight: 0}]"
        )
        #expect(pool.backends.map(\.name) == ["a:1", "b:1"])
        #expect(pool.backendSources.map(\.kind) == [.srvRecords("x"), .file("/x")])
        var template = Pool.Backend.externalListDefaults
        (template.weight, template.maxConnections, template.zone) = (5, 7, "z")
        (template.backupLevel, template.addressSelection) = (3, .one)
        #expect(pool.backendSources[0].backendDefaults == template)
        #expect(pool.backendSources[1].backendDefaults.weight == 0)
    }

    @Test("a list file is passed to the file validator")
    func checked() throws {
        var files: [ReferencedFile] = []
        let yaml = Sample.backends("backends: {file: /x}")
        _ = try Configuration.load(yaml: yaml, file: "") { _ in
            nil
        } checkFile: {
            files.append($0)
            return []
        }
        #expect(files == [.backends("/x")])
    }

    @Test("a proxy loop is detected after a list entry")
    func proxyLoop() throws {
        var warnings: [String] = []
        let yaml = Sample.backends("backends: [{srv: x}, a:1, 127.0.0.1:8080]")
        _ = try Configuration.load(
            yaml: yaml,
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append("\($0.location.column) \($0.keyPath)") }
        )
        #expect(warnings == ["31 pools.api.backends[2]"])
    }
}

extension ErrorMessageTests {
    static let sources: [ErrorCase] = [
        ErrorCase(
            Sample.backends("backends: [{address: a:1, backup: 17}]"),
            "7:39",
            "pools.api.backends[0].backup: must be true, false or 1 to 16, got 17"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: 10.0.0.1:1, addresses: one}]"),
            "7:49",
            "pools.api.backends[0].addresses: applies only to host names; remove it"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: a:1, addresses: two}]"),
            "7:42",
            #"pools.api.backends[0].addresses: must be one or all, got two"#
        ),
        ErrorCase(
            Sample.backends("backends: {srv: x, file: /x}"),
            "7:15",
            "pools.api.backends: has srv and file; use a separate entry for each"
        ),
        ErrorCase(
            Sample.backends("backends: [{address: a:1, file: /x}]"),
            "7:16",
            "pools.api.backends[0]: has address and file; use a separate entry for each"
        ),
        ErrorCase(
            Sample.backends("backends: {srv: x, name: y}"),
            "7:30",
            "pools.api.backends.name: does not apply to an external backend list; remove it"
        ),
        ErrorCase(
            Sample.backends("backends: {srv: \"x:80\"}"),
            "7:21",
            """
            pools.api.backends.srv: must be the name of SRV records, such as \
            _http._tcp.app.example, got "x:80"; omit the \
            port; SRV records provide it
            """
        ),
        ErrorCase(
            Sample.backends("backends: {file: x.yaml}"),
            "7:22",
            "pools.api.backends.file: must be the absolute path of a file with a list of backends, got x.yaml"
        ),
        ErrorCase(
            Sample.backends("backends: [{file: /x}, {file: /x}]"),
            "7:28",
            "pools.api.backends[1]: pools.api.backends[0] refers to the same backend list; remove one"
        ),
        ErrorCase(
            Sample.backends("backends: [{weight: 0, address: a:1}, {weight: 0, address: b:1}]"),
            "7:15",
            "pools.api.backends: all weights are 0, so that no backend would serve; give one a weight of 1 to 256"
        ),
    ]
}
