import ApusConfiguration

extension Configuration.NodeSettings {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, TopLevelKeys.node) else { return nil }
        var node = Self(
            name: section.readOptional("name") { $0.parseName() },
            host: section.readOptional("host", readHost),
            zone: section.readOptional("zone") { $0.parseName() },
            threadCount: readThreadCount(section),
            stateDirectory: section.read("state_directory", default: defaults.stateDirectory) {
                $0.directoryPath()
            }
        )
        node.isStateDirectoryDefault = section.field("state_directory") == nil
        // Check only a custom state directory; the default one is created at startup.
        if node.stateDirectory != defaults.stateDirectory,
            let problem = field.report.host.checkDirectoryWritable(node.stateDirectory)
        {
            section.field("state_directory")?.reportWarning(
                "cannot save state in \(DiagnosticFormatter.sanitized(node.stateDirectory)): \(problem); "
                    + "create the directory and make it writable for the node's user"
            )
        }
        node.readLimits(section)
        return node
    }

    private static func readThreadCount(_ section: ConfigurationSection) -> Int? {
        guard let field = section.field("threads"), !field.isKeyword("auto") else { return nil }
        let range: ClosedRange<Int> = section.range(of: "threads")
        guard field.value.scalar.flatMap(QuantitySyntax.parseInteger) != nil else {
            field.reportExpected("auto or \(range.lowerBound) to \(range.upperBound)")
            return nil
        }
        return field.integer(in: range)
    }

    private static func readHost(_ field: ConfigurationValue) -> String? {
        let expected = "a host name"
        guard let host = field.text(expecting: expected) else { return nil }
        guard NameSyntax.isDomain(host) else {
            field.reportExpected(expected)
            return nil
        }
        return host
    }
}

extension Configuration.Drain {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, TopLevelKeys.drain) else { return nil }
        let notice: Duration? = section.duration("notice")
        return Self(
            noticePeriod: notice ?? defaults.noticePeriod,
            maxNoticePeriod: notice ?? defaults.maxNoticePeriod,
            deadline: section.duration("deadline") ?? defaults.deadline
        )
    }
}
