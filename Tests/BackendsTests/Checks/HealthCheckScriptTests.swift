import NIOCore
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader

@Suite struct HealthCheckScriptTests {
    /// Feeds the chunks to a script, and returns "pass", "wait" or the mismatch.
    private func result(_ steps: [HealthCheck.Step], _ chunks: String...) throws -> String {
        var check = HealthCheck.defaults
        check.kind = .steps(steps)
        var script = try #require(try HealthCheckScript(check))
        for chunk in [""] + chunks {
            script.receive(ByteBuffer(bytes: chunk.unicodeScalars.map { UInt8($0.value) }))
            var action = script.next()
            while case .send = action { action = script.next() }
            if action == .pass { return "pass" }
        }
        return script.mismatch ?? "wait"
    }

    @Test func only_a_send_starts_a_new_response() throws {
        let (first, second) = (HealthCheck.Step.expect(.regex("a")), HealthCheck.Step.expect(.regex("b")))
        #expect(try self.result([first, second], "b", "a") == "pass")
        #expect(try self.result([first, .send([0]), second], "ab") == "wait")
        #expect(try self.result([first, .send([0]), second], "ab", "secret") == "unexpected response at step 3")
    }

    @Test func smtp_waits_for_the_last_line_of_each_reply() throws {
        let steps = HealthCheck.Step.smtp(host: "a.test")
        #expect(try self.result(steps, "220-a\r\n", "220 b", "\r\n", "250\r\n", "221 Bye\r\n") == "pass")
        #expect(try self.result(steps, "220-a\r\n", "421 250 clients\r\n") == "unexpected response at step 1")
    }

    @Test func mysql_needs_a_completed_login() throws {
        let steps = HealthCheck.Step.mysql(user: "apus")
        #expect(try self.result(steps, "Z\0\0\0\n11.4", "\u{7}\0\0\u{2}\0") == "pass")
        #expect(try self.result(steps, "Z\0\0\0\n11.4", "H\0\0\u{2}denied") == "unexpected response at step 3")
    }

    @Test func mysql_follows_a_switch_of_the_authentication_plugin() throws {
        let steps = HealthCheck.Step.mysql(user: "apus")
        let (greeting, request) = ("Z\0\0\0\n9.6", ",\0\0\u{2}\u{fe}caching_sha2_password\0")
        #expect(try self.result(steps, greeting, request) == "wait")
        #expect(try self.result(steps, greeting, request, "\u{7}\0\0\u{4}\0") == "pass")
        #expect(try self.result(steps, greeting, request, "H\0\0\u{4}\u{ff}") == "unexpected response at step 5")
    }

    @Test func postgresql_waits_until_the_server_stops_sending() throws {
        let steps = HealthCheck.Step.postgresql(user: "apus")
        #expect(try self.result(steps, "R\0\0\0\u{17}\0\0\0\nSCRAM") == "pass")
        #expect(try self.result(steps, "R\0\0\0\u{8}\0\0\0\0") != "pass")
        #expect(try self.result(steps, "R\0\0\0\u{8}\0\0\0\0", "Z\0\0\0\u{5}I") == "pass")
        #expect(try self.result(steps, "E\0\0\0aSFATAL") != "pass")
    }

    @Test func ldap_needs_a_successful_bind() throws {
        let head = "0\u{c}\u{2}\u{1}\u{1}a\u{7}\n\u{1}"
        #expect(try self.result(HealthCheck.Step.ldap, head, "\0") == "pass")
        #expect(try self.result(HealthCheck.Step.ldap, head, "0") != "pass")
    }
}
