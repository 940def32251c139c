extension Configuration.NodeSettings {
    /// The allowed number of event loops.
    private static let threadsRange = 1...256

    static func read(_ field: ConfigurationValue) -> Self? {
        let keys = ["name", "host", "zone", "threads", "state_directory"] + limitSettingNames
        guard let section = ConfigurationSection(field, keys: keys) else { return nil }
        var node = Self(
            name: section.readOptional("name") { $0.parseName() },
            host: section.readOptional("host", readHost),
            zone: section.readOptional("zone") { $0.parseName() },
            threadCount: section.readOptional("threads") { field in
                if field.isKeyword("auto") { return nil }
                guard field.value.scalar.flatMap(QuantitySyntax.parseInteger) != nil else {
                    field.reportExpected("auto or \(threadsRange.lowerBound) to \(threadsRange.upperBound)")
                    return nil
                }
                return field.integer(in: threadsRange)
            },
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
        guard let section = ConfigurationSection(field, keys: ["notice", "deadline"]) else { return nil }
        let range = Duration.zero...Duration.seconds(24 * 3_600)
        return Self(
            noticePeriod: section.read("notice", default: defaults.noticePeriod) { $0.duration(in: range) },
            deadline: section.read("deadline", default: defaults.deadline) { $0.duration(in: range) }
        )
    }
}
