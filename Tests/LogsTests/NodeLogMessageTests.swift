import Logging
import TestTraits
import Testing

@testable import Logs

@Suite("Diagnostic log messages", .sockets) struct NodeLogMessageTests {
    private static let message = NodeLogMessage(
        level: .notice,
        loggerLabel: "apus",
        sourceModule: "Proxy",
        text: "backend is down",
        metadata: ["node": "lb-1", "reason": "status 500", "backend": "10.0.0.1:80", "pool": "web"]
    )

    private func text(_ message: NodeLogMessage, _ form: NodeLogMessage.Format) -> String {
        String(decoding: message.rendered(as: form), as: UTF8.self)
    }

    @Test func have_time_and_fields_first_in_files() throws {
        let line = self.text(Self.message, .file)
        let rest = try #require(line.firstMatch(of: #/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d[+-]\d{4} /#)).range.upperBound
        #expect(
            line[rest...] == """
                notice apus: backend=10.0.0.1:80 node=lb-1 pool=web reason=status 500 [Proxy] backend is down

                """
        )
    }

    @Test func come_first_on_a_terminal() throws {
        var message = Self.message
        let line = self.text(message, .terminal)
        let form = #/backend is down: status 500 pool=web backend=10.0.0.1:80 time=..:..:..\n/#
        #expect(line.wholeMatch(of: form) != nil)
        message.level = .error
        message.metadata = ["member": "a pool=\"b\""]
        let quoted = #"backend is down member="a pool=\"b\"" level=error time="#
        #expect(self.text(message, .terminal).hasPrefix(quoted))
    }

    @Test func have_fields_of_their_own_in_the_journal() {
        #expect(
            self.text(Self.message, .journal) == """
                MESSAGE=backend is down backend=10.0.0.1:80 pool=web reason=status 500
                PRIORITY=5
                SYSLOG_IDENTIFIER=apus
                APUS_BACKEND=10.0.0.1:80
                APUS_NODE=lb-1
                APUS_POOL=web
                APUS_REASON=status 500

                """
        )
    }

    @Test(arguments: [NodeLogMessage.Format.file, .terminal, .journal])
    func are_one_line_whatever_they_hold(form: NodeLogMessage.Format) {
        var message = Self.message
        let lines = self.text(message, form).split(separator: "\n").count
        let forged = "x\u{1B}[2J\r\n\u{2028}PRIORITY=0\n2026-01-01T00:00:00+0000 error apus: FORGED"
        message.metadata = ["node": "\(forged)", "reason": "\(forged)", "backend": "\(forged)", "pool": "\(forged)"]
        message.text = forged
        let text = self.text(message, form)
        #expect(text.split(whereSeparator: \.isNewline).count == lines)
        #expect(!text.contains("\u{1B}") && !text.contains("\nPRIORITY=0") && !text.contains("\n2026-01-01"))
        #expect(text.contains(#"\u{1b}[2J\r\n\u{2028}PRIORITY=0"#))
    }

    @Test func have_values_of_bounded_length_in_the_journal() {
        var message = Self.message
        message.metadata = ["long": "\(String(repeating: "é", count: 5_000))"]
        let lines = self.text(message, .journal).split(separator: "\n")
        #expect(lines.last == "APUS_LONG=\(String(repeating: "é", count: 2_046))…")
        #expect(lines.first?.hasPrefix("MESSAGE=backend is down long=éé") == true)
        #expect(lines.first?.hasSuffix("é…") == true && (4_090...4_096).contains(lines[0].utf8.count - 8))
    }

    @Test(arguments: [NodeLogMessage.Format.file, .terminal, .syslog])
    func keep_all_fields_where_a_line_has_a_limit(form: NodeLogMessage.Format) {
        var message = Self.message
        let whole = self.text(message, form)
        #expect(message.rendered(as: form, maxLineBytes: 200) == message.rendered(as: form))
        message.metadata["reason"] = "\(String(repeating: "\u{1B}é", count: 1_000)) "
        let line = String(decoding: message.rendered(as: form, maxLineBytes: 200), as: UTF8.self)
        // The severity in front is not a part of the text.
        #expect((190...203).contains(line.utf8.count) && line.hasSuffix("\n"), "\(line)")
        #expect(line.contains(#"\u{1b}é…"#) || line.contains(#"é\u{1b}…"#), "\(line)")
        for word in ["backend is down", "10.0.0.1:80", "pool=web"] {
            #expect(line.contains(word) && whole.contains(word))
        }
    }

    @Test func lose_the_client_address_in_the_status() {
        var message = Self.message
        message.metadata = ["client": "192.0.2.7", "listener": "web"]
        let recent = RecentLogMessages()
        recent.record(message)
        #expect(recent.retainedMessages.map(\.text) == ["backend is down listener=web"])
    }
}
