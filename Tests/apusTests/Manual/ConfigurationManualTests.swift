import TestSupport
import TestTraits
import Testing

/// Checks that apus.yaml(5) documents exactly the existing keys, each under its parent.
@Suite("The manual page of the configuration", .sockets, DedicatedThreadsTrait.cpuBound) struct ConfigurationManualTests
{
    @Test func namesEveryKeyAtItsPlace() throws {
        let documented = try ManualPage(text: Manual.text(of: "apus.yaml.5")).keyPaths
        let known = ConfigurationKeys.paths
        #expect(known.contains("listeners.routes.match.headers.exact"), "cannot introspect the schema")
        #expect(known.subtracting(documented).sorted() == [], "keys that apus.yaml(5) lacks")
        #expect(documented.subtracting(known).sorted() == [], "keys of apus.yaml(5) that the program does not know")
    }

    @Test func aKeyThatIsMissingOrAtAnotherPlaceIsFound() {
        let page = """
            .Sh NAME
            .Sh pools
            .Bl -tag
            .It Ic algorithm , queue
            .Bl -tag
            .It Ic limit
            .El
            .It Ic critical
            .El
            .Sh SEE ALSO
            """
        let expected: Set = [
            "pools", "pools.algorithm", "pools.queue", "pools.algorithm.limit", "pools.queue.limit", "pools.critical",
        ]
        #expect(ManualPage(text: page).keyPaths == expected)
    }
}
