import ApusConfiguration
import ConfigurationReader
import TestSupport

/// Generates values of the type that the parser expects: mostly valid, and often at a boundary.
struct RandomValueGenerator {
    let host: FuzzEnvironment
    /// The maps that templates may reference.
    var maps: [String] = []

    /// A value for `path` that fits an error's description; nil if the environment has none.
    func value(for expectation: String, at path: String, _ generator: inout FuzzInputGenerator) -> YAMLDraft? {
        if expectation.hasPrefix("/") || expectation.hasPrefix("{") { return .text(expectation) }
        if let known = Self.kinds.first(where: { expectation.contains($0.sign) }) {
            return known.make(self, &generator).map(YAMLDraft.text)
        }
        if let number = self.number(expectation, &generator) { return .text(number) }
        let examples = Self.examples(of: expectation)
        if let example = examples.isEmpty ? nil : generator.element(examples) { return .text(example) }
        return .text(self.text(&generator))
    }

    // MARK: Kinds

    /// Value generators, keyed by a phrase in the error message.
    ///
    /// The first match is used.
    private static let kinds: [(sign: String, make: @Sendable (Self, inout FuzzInputGenerator) -> String?)] = [
        ("the absolute path of a program", { _, _ in "/bin/true" }),
        ("the absolute path of", { $0.file(&$1) }),
        ("regular expression", { $1.chance(50) ? RandomRegex.path(&$1) : RandomRegex.value(&$1) }),
        ("a path", { $0.path(&$1) }),
        ("a URL", { $1.chance(50) || $0.host.urls.isEmpty ? FuzzVocabulary.path(&$1) : $1.element($0.host.urls) }),
        ("the URL", { $0.host.urls.isEmpty ? nil : $1.element($0.host.urls) }),
        ("HOST:PORT", { $1.element($0.host.backends) }),
        ("an IP address with a port", { $1.element($0.host.listenAddresses) }),
        ("the IP address", { _, _ in nil }),
        ("a network", { $1.element(["192.0.2.0/24", "192.0.2.1", "127.0.0.0/8", "0.0.0.0/0", "::/0", "unix"]) }),
        ("a host", { $1.element(FuzzVocabulary.hosts + ["*.test", "a.test:8080", $0.template(&$1)]) }),
        ("a domain", { $1.element(["test", "a.test", $0.template(&$1)]) }),
        ("client_ip, path", { $1.element(["client_ip", "path", $0.template(&$1)]) }),
        ("a template with a variable", { $0.template(&$1) }),
        ("json, combined or a template", { $1.element(["json", "combined", $0.logTemplate(&$1)]) }),
        ("a JSON pointer", { $1.element(["/a", "/user/0", "", "/a~1b"]) }),
        ("an origin", { $1.element(["*", "https://a.test", "http://*.test", "http://a.test:*"]) }),
        (
            "the name of a pool",
            { $1.element(["a", "b", "c", $0.maps.isEmpty ? "a" : "${map:\($1.element($0.maps))}"]) }
        ),
        ("the name of a listener", { $1.element($0.host.listeners) }),
        ("a header name", { $1.element(FuzzVocabulary.names) }),
        ("maps are", { $1.element($0.maps + ["m"]) }),
        ("letters, digits", { $1.element(FuzzVocabulary.segments) }),
        ("a name of letters", { $1.element(FuzzVocabulary.names) }),
        ("a cookie", { $1.element(FuzzVocabulary.names) }),
        ("a media type", { $1.element(["text/*", "text/plain", "*/*", "application/json"]) }),
        ("percentage from 100%", { $1.element(["100", "105%", "100000"]) }),
        // Small percentages rarely have a visible effect.
        ("off or a whole percentage", { $1.element(["off", "0%", "20", "100%"]) }),
        ("a whole percentage", { $1.element(["0", "50%", "100", "100%"]) }),
        ("a percentage", { $1.element(["0.1%", "50", "100", "100%"]) }),
        ("connect_failure, reset", { $1.element(["connect_failure", "reset", "404", "503", "5xx", "500-504"]) }),
        ("a status 400 to 599", { $1.element(["503", "404", "4xx", "5xx", "400", "599", "500-504"]) }),
        ("a status 500 to 599", { $1.element(["503", "5xx", "500-504"]) }),
        ("a status", { $1.element(["200", "2xx", "200-299", "200-599", "404"]) }),
        ("a method", { $1.element(["GET", "HEAD", "POST", "OPTIONS", "PURGE"]) }),
        ("pairs of hexadecimal digits", { _, _ in "0a 1b" }),
        ("an email address", { _, _ in "a@a.test" }),
    ]

    /// An existing or new file.
    ///
    /// Validation later reports which one is needed.
    private func file(_ generator: inout FuzzInputGenerator) -> String {
        "\(self.host.directory)/\(generator.element(["page.html", "page.json", "page.txt", "exact", "new"]))"
    }

    private func path(_ generator: inout FuzzInputGenerator) -> String {
        generator.chance(40) ? "/\(self.template(&generator))" : FuzzVocabulary.path(&generator)
    }

    /// An arbitrary string.
    func text(_ generator: inout FuzzInputGenerator) -> String {
        generator.chance(45)
            ? self.template(&generator) : generator.element(FuzzVocabulary.values + FuzzVocabulary.segments)
    }

    // MARK: Request variables

    /// The template variables allowed in routes and in the access log.
    private static let names: [String] = Template.variableNames
    private static let logNames: [String] = Configuration.Log.AccessFormat.variableNames

    private func template(_ generator: inout FuzzInputGenerator) -> String { self.template(of: Self.names, &generator) }

    private func logTemplate(_ generator: inout FuzzInputGenerator) -> String {
        self.template(of: Self.logNames, &generator)
    }

    /// A template with one or more variables, some with defaults.
    private func template(of names: [String], _ generator: inout FuzzInputGenerator) -> String {
        (0...generator.below(3)).map { _ in
            let literal = generator.chance(40) ? generator.element(["-", "/", ".", "a"]) : ""
            guard generator.chance(60) else { return "\(literal)${\(1 + generator.below(4))}" }
            var name = names.isEmpty ? "host" : generator.element(names)
            if name.hasPrefix("map:") {
                name = self.maps.isEmpty ? "path" : "map:\(generator.element(self.maps))"
            } else if let colon = name.firstIndex(of: ":") {
                name = "\(name[...colon])\(generator.element(FuzzVocabulary.names))"
            }
            return "\(literal)${\(name)\(generator.chance(30) ? "|\(generator.element(FuzzVocabulary.segments))" : "")}"
        }.joined()
    }

    // MARK: Numbers and words

    /// A number, duration or size within the described range, often at a boundary; nil for other types.
    private func number(_ expectation: String, _ generator: inout FuzzInputGenerator) -> String? {
        if expectation.hasPrefix("a duration") {
            // The last value exceeds every limit, which makes the parser report the range.
            return generator.element(self.host.durations ?? ["10ms", "100ms", "1s", "5s", "1m", "0", "1h", "99999d"])
        }
        if expectation.hasPrefix("a size") {
            return generator.element(["0", "1B", "100B", "1KiB", "64KiB", "1MiB", "16MiB", "99999999GiB"])
        }
        guard let match = expectation.firstMatch(of: #/(\d+)([A-Za-z]*) to (\d+)([A-Za-z]*)$/#), let low = Int(match.1),
            let high = Int(match.3)
        else { return nil }
        let (least, most) = ("\(low)\(match.2)", "\(high)\(match.4)")
        if self.host.durations != nil, ["ms", "s", "m", "h", "d"].contains(match.4) { return least }
        guard match.2.isEmpty, match.4.isEmpty, generator.chance(60) else {
            return generator.element([least, least, most])
        }
        return "\(low + generator.below(min(high - low, 10) + 1))"
    }

    /// The values suggested by `a, b or c` or `such as`, excluding anything that could be an address.
    private static func examples(of expectation: String) -> [String] {
        let list = expectation.firstRange(of: "such as ").map { expectation[$0.upperBound...] } ?? expectation[...]
        let parts = list.replacing(" or ", with: ", ").split(separator: ", ").map { $0.filter { $0 != "\"" } }
        return parts.filter { part in
            part.utf8.allSatisfy {
                (0x61...0x7A).contains($0 | 0x20) || (0x30...0x39).contains($0) || "-_%.".utf8.contains($0)
            }
                && (!part.contains(".") || part.utf8.count <= 3)
        }
    }
}
