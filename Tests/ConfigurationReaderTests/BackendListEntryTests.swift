import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Backend list files")
struct BackendListEntryTests {
    private func read(_ text: String) -> [String] {
        do throws(ConfigurationErrors) {
            return try BackendListEntry.parseList(bytes: Array(text.utf8), file: "web.yaml").map { backend in
                let keys = [
                    backend.weight.map { "weight \($0)" }, backend.maxConnections.map { "max \($0)" },
                    backend.zone.map { "zone \($0)" }, backend.backupLevel.map { "backup \($0)" },
                    backend.addressSelection.map { "\($0)" },
                ]
                return ([backend.name, backend.address.text] + keys.compactMap(\.self)).joined(separator: " ")
            }
        } catch {
            return error.errors.map(\.description)
        }
    }

    @Test(
        "entries use the configuration's syntax, in YAML or JSON",
        arguments: [
            "- 10.0.0.1:80\n- {address: \"app:80\", name: a, weight: 2, max_connections: 3, zone: z, backup: true}\n",
            #"["10.0.0.1:80",{"address":"app:80","name":"a","weight":2,"max_connections":3,"zone":"z","backup":true}]"#,
            "\u{FEFF}# ours\r\n- 10.0.0.1:80\r\n- address: app:80\r\n  name: a\r\n  weight: 2\r\n"
                + "  max_connections: 3\r\n  zone: z\r\n  backup: 1\r\n",
        ]
    )
    func forms(text: String) {
        #expect(read(text) == ["10.0.0.1:80 10.0.0.1:80", "a app:80 weight 2 max 3 zone z backup 1"])
    }

    @Test("Prometheus file_sd groups are accepted")
    func groups() {
        let text = """
            [
              {
                "targets": ["10.0.0.1:80", "[fd00::1]:80"],
                "labels": {"env": "prod", "__meta_x": null}
              },
              {"targets": []},
              {"targets": ["app:81"]}
            ]
            """
        #expect(read(text) == ["10.0.0.1:80 10.0.0.1:80", "[fd00::1]:80 [fd00::1]:80", "app:81 app:81"])
    }

    @Test(
        "the fast path gives the same result as the YAML parser",
        arguments: [
            ("- 10.0.0.1:80\n- 255.0.255.1:65535\n\n- 1.2.3.4:1", true), ("- 10.0.0.1:80\r\n", false),
            ("- 10.0.0.1:80\n- app:80\n", false), ("- 10.0.0.01:80\n", false), ("- 10.0.0.256:80\n", false),
            ("- 10.0.0.1:080\n", false), ("- 10.0.0.1:65536\n", false), ("- 10.0.0.1:0\n", false),
            ("- 10.0.0:80\n", false), ("- 10.0.0.1\n", false), ("- 10.0.0.1:\n", false), ("- 10..0.1:80\n", false),
            ("- 1.2.3.4.5:80\n", false), ("- 1.2.3.4:5:6\n", false), ("-  1.2.3.4:5\n", false), ("-\n- \n", false),
            ("- 1.2.3.4:5 \n", false), ("-\t1.2.3.4:5\n", false), ("\n", false), ("", false),
        ]
    )
    func lines(text: String, isPlain: Bool) {
        #expect((BackendListEntry.parseAddressLines(of: Array(text.utf8)) != nil) == isPlain)
        // The comment forces the YAML parser.
        #expect(read(text).map(Self.withoutLine) == read("# ours\n" + text).map(Self.withoutLine))
    }

    /// An error without its location.
    private static func withoutLine(_ text: String) -> String {
        text.firstRange(of: "error:").map { String(text[$0.lowerBound...]) } ?? text
    }

    @Test("a list may be empty or repeat an address")
    func unusual() {
        #expect(read("[]\n") == [])
        #expect(read("[a:1, a:1]").count == 2)
    }

    @Test(
        "errors include a location and a remedy",
        arguments: [
            ("", "1:1: error: is empty; write a list of backends, such as [\"10.0.1.10:8000\"], or [] for none"),
            (
                "# none\n",
                "1:1: error: is empty; write a list of backends, such as [\"10.0.1.10:8000\"], or [] for none"
            ),
            ("backends:\n- a:1\n", "1:1: error: must be the list itself; remove the 'backends' key"),
            ("a:1\n", "1:1: error: must be a list of backends, such as [\"10.0.1.10:8000\"], got \"a:1\""),
            ("- a:1\n- {address: \"b:1\", weight: 300}\n", "2:28: error: [1].weight: must be 0 to 256, got 300"),
            (
                #"- {address: "a:1", file: /x}"#,
                "1:20: error: [0].file: unknown key; known keys are address, name, weight, max_connections"
            ),
            (
                "[{targets: [a]}]",
                "1:13: error: [0].targets[0]: must be HOST:PORT or unix:PATH, got a; a host and a port"
            ),
            (#"[{"targets": ["10.0.0.1:80", "10."#, "1:30: error: not valid YAML: "),
            ("- a:1\u{0}", "1:6: error: contains the control character U+0000; remove it"),
        ]
    )
    func bad(text: String, error: String) {
        let found = read(text)
        #expect(found.first?.hasPrefix("web.yaml:\(error)") == true, "got \(found)")
    }

    @Test("a list has the same size limit as a pool")
    func limit() {
        func list(_ count: Int) -> String { "[\((1...count).map { "a:\($0)" }.joined(separator: ","))]" }
        #expect(read(list(4_096)).count == 4_096)
        #expect(read(list(4_097)) == ["web.yaml:1:1: error: must have at most 4096 entries, got 4097"])
        let groups = #"[{"targets": \#(list(4_096))}, a:5000]"#
        #expect(read(groups) == ["web.yaml:1:1: error: must have at most 4096 backends, got 4097"])
        #expect(read(String(repeating: "#", count: 1 << 20)).first?.contains("is empty") == true)
        #expect(read(String(repeating: "#", count: 1 << 20 + 1)).first?.contains("must be at most 1 MiB") == true)
    }

    @Test("unset values come from the pool's list entry")
    func defaults() {
        var template = Pool.Backend.externalListDefaults
        (template.weight, template.maxConnections, template.zone) = (5, 7, "z")
        (template.backupLevel, template.addressSelection) = (3, .one)
        var listed = BackendListEntry(name: "a", address: .host("a", port: 1))
        var expected = template
        (expected.name, expected.address) = ("a", .host("a", port: 1))
        #expect(listed.makeBackend(template) == expected)
        (listed.weight, listed.backupLevel) = (0, 0)
        (expected.weight, expected.backupLevel) = (0, 0)
        #expect(listed.makeBackend(template) == expected)
    }
}
