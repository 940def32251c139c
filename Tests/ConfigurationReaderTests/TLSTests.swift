import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct TLSTests {
    @Test func everyKeyOfAListenersTLSLoads() throws {
        let yaml = Sample.listener(
            "tls:",
            "  certificates: [{certificate: /a.pem, key: /a.key}, {certificate: /b.pem}, /c.pem]",
            "  minimum_version: 1.2",
            "  ciphers: [ECDHE-RSA-AES128-SHA, AES128-SHA]",
            "  client_certificates: {ca: /ca.pem, crl: /revoked.pem, mode: optional}",
            "  hsts: {max_age: 24h, include_subdomains: true}",
            "  handshakes: {limit: 7, timeout: 3s}",
            "  strict_sni: true"
        )
        let tls = try #require(try load(yaml).listeners[0].tls)
        #expect(
            tls.certificates == [
                .init(certificatePath: "/a.pem", privateKeyPath: "/a.key"),
                .init(certificatePath: "/b.pem", privateKeyPath: "/b.pem"),
                .init(certificatePath: "/c.pem", privateKeyPath: "/c.pem"),
            ]
        )
        #expect(tls.rejectsUnknownSNI)
        #expect(tls.minimumVersion == .version12)
        #expect(tls.ciphers == ["ECDHE-RSA-AES128-SHA", "AES128-SHA"])
        #expect(
            tls.clientCertificates
                == .init(caFile: "/ca.pem", crlFile: "/revoked.pem", areRequired: false)
        )
        #expect(tls.hsts == .init(maxAge: .seconds(86_400), includesSubdomains: true, sendsPreloadDirective: false))
        #expect(tls.handshakeLimits == .init(maxConcurrent: 7, timeout: .seconds(3)))
    }

    @Test func everyKeyOfAPoolsTLSLoads() throws {
        let yaml = Sample.pool(
            "tls: {ca: /ca.pem, server_name: app.example, certificate: /a.pem, key: /a.key, minimum_version: \"1.3\"}"
        )
        let expected = Pool.TLS(
            verifiesCertificate: true,
            caFile: "/ca.pem",
            serverName: "app.example",
            clientCertificate: .init(certificatePath: "/a.pem", privateKeyPath: "/a.key"),
            minimumVersion: .version13
        )
        #expect(try load(yaml).pools[0].tls == expected)
        #expect(try load(Sample.pool("tls: {verify: false}")).pools[0].tls?.verifiesCertificate == false)
        let byHost = try load(Sample.pool("tls: {server_name: \"${host}\"}")).pools[0].tls
        #expect(byHost?.usesRequestHostForSNI == true && byHost?.serverName == nil)
    }

    @Test func ciphersWithoutForwardSecrecyWarn() throws {
        for (suite, isWarned) in [("AES128-GCM-SHA256", true), ("ECDHE-RSA-AES128-SHA", false)] {
            var warnings: [String] = []
            let configuration = try Configuration.load(
                yaml: Sample.pool("tls: {ciphers: [\(suite)]}"),
                file: "apus.yaml",
                checkRegex: { _ in nil },
                warn: { warnings.append($0.description) }
            )
            #expect(configuration.pools[0].tls?.ciphers == [suite])
            #expect(warnings.contains { $0.contains("pools.api.tls.ciphers") && $0.contains(suite) } == isWarned)
        }
    }

    @Test(arguments: [("{}", true), ("{type: tcp}", true), ("{host: a.example}", false), ("{port: 8080}", false)])
    func aHealthCheckWithoutAHostWarns(check: String, isWarned: Bool) throws {
        for (name, usesRequestHost) in [("\"${host}\"", true), ("a.example", false)] {
            var warnings: [String] = []
            let yaml = Sample.pool("health_check: \(check)", "tls: {server_name: \(name)}")
            _ = try Configuration.load(
                yaml: yaml,
                file: "apus.yaml",
                checkRegex: { _ in nil },
                warn: { warnings.append($0.description) }
            )
            #expect(warnings.contains { $0.contains("health_check: verifies the") } == (isWarned && usesRequestHost))
        }
    }

    @Test func omittedKeysHaveDefaults() throws {
        let tls = try #require(try load(Sample.listener("tls: {certificates: [/a.pem]}")).listeners[0].tls)
        #expect(tls.minimumVersion == .version12)
        #expect(tls.ciphers == TLSCiphers.mozillaIntermediate)
        #expect(tls.clientCertificates == nil && tls.hsts == nil)
        #expect(tls.handshakeLimits == .init(maxConcurrent: 1_024, timeout: .seconds(10)))
        let pool = try load(Sample.pool("tls: {}")).pools[0].tls
        #expect(pool == Pool.TLS(verifiesCertificate: true, minimumVersion: .version12))
        let two = try load(Sample.listener("tls: {certificates: [/a.pem], hsts: {}, client_certificates: {ca: /c}}"))
        #expect(two.listeners[0].tls?.hsts?.maxAge == .seconds(63_072_000))
        #expect(two.listeners[0].tls?.clientCertificates?.areRequired == true)
        #expect(try load(Sample.minimal).listeners[0].tls == nil && load(Sample.minimal).pools[0].tls == nil)
    }

    @Test func fileErrorsAreReportedAtTheirKeys() throws {
        let yaml = Sample.listener(
            "tls:",
            "  certificates:",
            "    - {certificate: /a.pem, key: /a.key}",
            "  client_certificates: {ca: /ca.pem, crl: /revoked.pem}"
        )
        var requested: [ReferencedFile] = []
        var warnings: [String] = []
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(
                yaml: yaml,
                file: "apus.yaml",
                checkRegex: { _ in nil },
                checkFile: { file in
                    requested.append(file)
                    if case .caFile = file { return [] }
                    if case .crlFile = file { return [] }
                    if case .key = file { return [ReferencedFileDiagnostic("is another's; give the right one")] }
                    return [ReferencedFileDiagnostic("expires; renew it", isWarning: true)]
                },
                warn: { warnings.append($0.description) }
            )
            Issue.record("the key is not told")
        } catch {
            let prefix = "apus.yaml:10:38: error: listeners.web.tls.certificates[0].key: "
            #expect(error.errors.map(\.description) == [prefix + "is another's; give the right one"])
        }
        #expect(
            requested == [
                .certificate("/a.pem"), .key("/a.key", certificate: "/a.pem"), .caFile("/ca.pem"),
                .crlFile("/revoked.pem", caFile: "/ca.pem"),
            ]
        )
        let prefix = "apus.yaml:10:25: warning: listeners.web.tls.certificates[0].certificate: "
        #expect(warnings == [prefix + "expires; renew it"])
    }

    @Test func filesOfStickyKeysAreCheckedToo() throws {
        var requested: [ReferencedFile] = []
        let yaml = Sample.pool("sticky: {cookie: {}, key_file: /sticky.key}")
        _ = try Configuration.load(
            yaml: yaml,
            file: "apus.yaml",
            checkRegex: { _ in nil },
            checkFile: { file in
                requested.append(file)
                return []
            }
        )
        #expect(requested == [.sharedKeys("/sticky.key")])
    }
}
