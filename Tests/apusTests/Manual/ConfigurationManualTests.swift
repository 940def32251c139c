import TestGenerators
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

    /// The top-level keys, and the routes, which are as large as a section.
    private static let sections = ConfigurationKeys.paths.filter { !$0.contains(".") }.sorted() + ["listeners.routes"]

    @Test("each section begins with an example and a link to its guide", arguments: sections)
    func introduction(of section: String) throws {
        let page = Manual.source(of: "docs/reference/configuration.md")
        let heading = try #require(page.firstRange(of: "## `\(section)`\n"))
        let text = page[heading.upperBound...].split(separator: "\n##", maxSplits: 1)[0]
        let key = try #require(section.split(separator: ".").last)
        let examples = text.split(separator: "```").filter { $0.hasPrefix("yaml\n") }
        #expect(examples.contains { $0.contains("\(key):") }, "no example sets the key")
        #expect(text.contains("](../"), "no link leads to a guide")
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
