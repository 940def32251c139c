import TestTraits
import Testing

/// Checks that apus(1) documents exactly the existing commands and options.
@Suite("The manual page of the commands", .sockets, DedicatedThreadsTrait.cpuBound) struct CommandManualTests {
    @Test func namesEveryCommandWithItsOptions() throws {
        let documented = try ManualPage(text: Manual.text(of: "apus.1")).optionsBySubsection
        let known = try KnownCommands.options
        let options = ["admin", "token-file", "expires", "keep", "wait", "timeout", "min-up"]
        #expect(known["drain"] == options, "cannot introspect the commands")
        #expect(Set(known.keys).subtracting(documented.keys).sorted() == [], "commands that apus(1) lacks")
        #expect(Set(documented.keys).subtracting(known.keys).sorted() == [], "unknown commands in apus(1)")
        for (command, options) in known {
            #expect(documented[command, default: []].sorted() == options.sorted(), "options of apus \(command)")
        }
    }

    @Test func anOptionBelongsToItsCommand() {
        let page = """
            .Sh COMMANDS
            .Ss node drain
            .Bl -tag
            .It Fl Fl admin Ar address
            with
            .Fl Fl wait
            .El
            .Ss keygen
            .Sh FILES
            .It Fl Fl other
            """
        #expect(ManualPage(text: page).optionsBySubsection == ["node drain": ["admin"], "keygen": []])
    }
}
