import Testing

@testable import Import

/// U+FFFD stands for a byte in Latin-1, which decoding replaces with it.
@Suite struct ImportEncodingTests {
    private let frontend = "frontend a\n mode http\n bind :80\n"

    @Test func commentsMayHaveInvalidBytes() throws {
        let server = "server { listen 80; return 204; }"
        #expect(try nginx("# caf\u{FFFD}\n" + server).yaml == nginx(server).yaml)
        #expect(try haproxy(frontend + " # caf\u{FFFD}\n").yaml == haproxy(frontend).yaml)
    }

    @Test func aRuleWithInvalidBytesStopsTheImport() {
        let error = ": error: is not UTF-8 text; save the file as UTF-8"
        #expect(throws: Importer.Failure(lines: ["/a.conf:2" + error])) {
            try nginx("server { include /a.conf; }", others: ["/a.conf": "\nlocation /\u{FFFD} { deny all; }"])
        }
        #expect(throws: Importer.Failure(lines: ["/etc/haproxy/haproxy.cfg:4" + error])) {
            try haproxy(frontend + " http-request deny if { path /\u{FFFD} }\n")
        }
    }

    @Test func aPatternFileWithInvalidBytesIsNamed() throws {
        let imported = try haproxy(frontend + " http-request deny if { path -f /a }\n", others: ["/a": "/\u{FFFD}\n"])
        #expect(imported.remarks.contains("1 notImported /a") && !imported.yaml.contains("\u{FFFD}"))
    }
}
