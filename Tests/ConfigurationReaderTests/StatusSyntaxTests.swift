import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct StatusSyntaxTests {
    /// A file for each key that takes statuses, with `@` in place of the value.
    static let files = [
        Sample.pool("health_check: {expected_statuses: @}"), Sample.pool("health_check: {drain_statuses: @}"),
        Sample.pool("passive_health: {statuses: @}"), Sample.pool("retries: {on: @}"),
        Sample.routes("- {pool: api, retries: {on: @}}"), Sample.listener("intercept_errors: @"),
        Sample.listener("error_pages: {@: {body: a}}"), Sample.listener("cache: {ttl: {@: 1s}}"),
        Sample.listener("ban: {counts: @}"), Sample.listener("response_rules: {match: {status: @}, status: 404}"),
    ]
    static let logFile = Sample.root("log: {access: {outputs: {to: stdout, match: {status: @}}}}")

    @Test(arguments: [("404", 404...404), ("5xx", 500...599), ("2XX", 200...299), ("500-504", 500...504)])
    func formats(text: String, statuses: ClosedRange<Int>) {
        #expect(StatusSyntax.parse(text) == statuses)
        #expect(StatusSyntax.format(statuses) == text.lowercased())
    }

    @Test("every key reads a status, a class and a range alike", arguments: files + [logFile])
    func spellings(file: String) throws {
        func read(_ text: String) throws -> Configuration { try load(file.replacing("@", with: text)) }
        #expect(try read("5xx") == read("500-599"))
        #expect(try read("50x") == read("500-509"))
        #expect(try read("503") == read("503-503"))
        #expect(try read("500-504") != read("500-503"))
    }

    @Test(arguments: files, ["500-", "-500", "504-500", "5x0", "5x", "0500", "+500", "500-600", "0xx", "500-502-504"])
    func mistakes(file: String, text: String) {
        let errors = failures(of: file.replacing("@", with: "'\(text)'"))
        #expect(errors.count == 1 && errors[0].contains("or a class or range such as"), "\(errors)")
    }

    @Test("a log condition also takes irregular bounds", arguments: ["404-", "0404", "+404"])
    func logCondition(text: String) throws {
        let log = try load(Self.logFile.replacing("@", with: "'\(text)'")).log
        #expect(log.conditionalOutputs.first?.conditions.first?.statuses == [404...404])
    }

    @Test("the narrowest error page comes first")
    func errorPages() throws {
        let file = Sample.listener("error_pages: {400-599: /a.html, 5xx: /b.html, 502-504: /c.html, 503: /d.html}")
        let pages = try load(file).listeners[0].responseSettings.errorPages
        #expect(pages.map(\.statuses) == [503...503, 502...504, 500...599, 400...599])
    }

    @Test("the narrowest lifetime wins, and a class omits the statuses that are never stored")
    func lifetimes() throws {
        let file = Sample.listener("cache: {ttl: {4xx: 1s, 404: 3s, 403-405: 2s}}")
        let ttl = try #require(try load(file).listeners[0].responseSettings.cache).ttl
        #expect([400, 401, 403, 404].map { ttl[$0] } == [.seconds(1), nil, .seconds(2), .seconds(3)])
        #expect(failures(of: Sample.listener("cache: {ttl: {416-417: 1s}}")).count { $0.contains("never stored") } == 1)
    }

    @Test("members compare a class and its range as one value", arguments: files)
    func comparison(file: String) throws {
        let expected = file.contains("statuses: @") ? "500-599" : "5xx"
        for text in ["5xx", "500-599"] {
            let entries = try FakeHost(files: ["a": file.replacing("@", with: text)]).load("a").comparableSettings
                .entries
            #expect(entries.contains { $0.value == expected || $0.value.hasPrefix("{\(expected): ") }, "\(entries)")
        }
    }
}
