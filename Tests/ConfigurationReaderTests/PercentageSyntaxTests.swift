import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct PercentageSyntaxTests {
    // Each file has `@` in place of the value.
    static let budget = Sample.pool("retries: {budget: @}")
    static let panic = Sample.pool("panic_threshold: @")
    static let ejected = Sample.pool("passive_health: {max_ejected_percent: @}")
    static let mirror = Sample.routes("- {pool: api, mirror: {pool: api, percent: @}}")
    static let balance = Sample.pool("algorithm: maglev", "hash_balance_factor: @")
    static let logRate = Sample.root("log: {access: {outputs: {to: stdout, sample: @}}}")
    static let traceRates = [
        Sample.root("traces: {to: 'http://a', sample: @}"), Sample.root("traces: {to: 'http://a', sample: {share: @}}"),
        Sample.listener("traces: @") + "traces: {to: 'http://a'}",
        Sample.listener("traces: {share: @}") + "traces: {to: 'http://a'}",
    ]

    private func read(_ file: String, _ text: String) throws -> Configuration {
        try FakeHost(files: ["a": file.replacing("@", with: text)]).load("a")
    }

    @Test("the sign is optional under every key", arguments: [budget, panic, ejected, mirror, logRate] + traceRates)
    func sign(file: String) throws {
        #expect(try read(file, "30") == read(file, "30%"))
        #expect(try read(file, "30") != read(file, "31%"))
        for text in ["101", "101%", "-1", "%", "30 %", "30%%", "030", "1e1", "nan", "0.00001%", "[30]"] {
            let errors = failures(of: file.replacing("@", with: text == "%" ? "'%'" : text))
            #expect(errors.count == 1 && errors[0].contains("percentage from"), "\(text): \(errors)")
        }
    }

    @Test("a number is always a percentage")
    func values() throws {
        #expect(try read(Self.budget, "30").pools[0].retries?.budgetPercent == 30)
        #expect(try read(Self.budget, "0").pools[0].retries?.budgetPercent == 0)
        #expect(try read(Self.panic, "1").pools[0].panicThresholdPercent == 1)
        #expect(try read(Self.ejected, "1").pools[0].passiveHealth?.maxEjectedPercent == 1)
        #expect(try read(Self.balance, "125%").pools[0].hashBalanceFactor == 125)
        #expect(try read(Self.logRate, "1.5").log.conditionalOutputs[0].samplePerMillion == 15_000)
        for (text, rate) in [("1", 10_000), ("0.5", 5_000), (".5%", 5_000), ("1.0e-4", 1), ("33.333333", 333_333)] {
            #expect(try read(Self.mirror, text).listeners[0].routes[0].mirror?.ratePerMillion == rate)
        }
    }

    @Test("a number that may be a ratio needs the sign", arguments: [budget, logRate] + traceRates)
    func ratios(file: String) {
        let errors = failures(of: file.replacing("@", with: "1"))
        #expect(errors.first?.hasSuffix("got 1; write 1% for a percentage, or 100% if it is a ratio") == true)
        #expect(failures(of: file.replacing("@", with: "1%")) == [])
    }

    @Test("a whole percentage has no decimals", arguments: [budget, panic, ejected])
    func decimals(file: String) {
        #expect(failures(of: file.replacing("@", with: "0.2")).first?.hasSuffix("; write 20% if it is a ratio") == true)
        for text in ["1.0", "12.5%"] {
            #expect(failures(of: file.replacing("@", with: text)).first?.contains("a whole percentage") == true)
        }
    }

    @Test(
        "members compare both spellings as the one that every release accepts",
        arguments: [panic, ejected, mirror, balance].map { ($0, "100") } + ([budget] + traceRates).map { ($0, "100%") }
    )
    func comparison(file: String, expected: String) throws {
        for text in ["100", "100%"] {
            let values = try read(file, text).comparableSettings.entries.map(\.value)
            #expect(values.contains(expected) || values.contains("{share: \(expected)}"), "\(values)")
        }
    }
}
