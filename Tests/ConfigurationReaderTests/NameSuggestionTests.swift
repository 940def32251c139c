import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct NameSuggestionTests {
    private let keys = ["address", "name", "weight", "max_connections", "health_check", "timeouts", "round_robin"]

    @Test(arguments: [
        ("adress", "address"), ("weigth", "weight"), ("maxConnections", "max_connections"),
        ("health-check", "health_check"), ("HealthCheck", "health_check"), ("timeout", "timeouts"), ("nmae", "name"),
        ("max_conn", "max_connections"), ("roundrobin", "round_robin"),
    ])
    func aTypoFindsTheName(_ written: String, _ meant: String) {
        #expect(NameSuggestion.closest(to: written, among: keys) == meant)
    }

    @Test(arguments: ["", "x", "port", "certificate", "na", "sticky"])
    func anotherWordFindsNone(_ written: String) {
        #expect(NameSuggestion.closest(to: written, among: keys) == nil)
    }

    private func distance(_ one: [UInt8], _ other: [UInt8]) -> Int {
        NameSuggestion.editDistance(one, other, limit: 100) ?? .max
    }

    @Test func distanceIsAbandonedOnlyAboveItsLimit() {
        let (word, other) = (Array("health_check".utf8), Array("wealth_cheque".utf8))
        #expect(distance(word, other) == 4)
        #expect(NameSuggestion.editDistance(word, other, limit: 4) == 4)
        #expect(NameSuggestion.editDistance(word, other, limit: 3) == nil)
    }

    @Test func distanceIsSymmetricZeroForEqualsAndOneForOneTypo() {
        var random = FuzzInputGenerator(seed: 7)
        for _ in 0..<300 {
            let word = (0..<Int.random(in: 2..<12, using: &random)).map { _ in
                UInt8.random(in: 97...100, using: &random)
            }
            var other = word
            other.swapAt(0, 1)
            #expect(distance(word, word) == 0)
            #expect(distance(word, other) <= 1)
            other = word.shuffled(using: &random)
            #expect(distance(word, other) == distance(other, word))
            #expect(distance(word, Array(word.dropLast())) == 1)
        }
    }
}
