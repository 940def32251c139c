extension Configuration {
    /// Largest configuration in bytes, with all that it includes: room for some ten thousand backends, and a bound on the work
    /// of reading it.
    package static let fileSizeLimit = 1 << 20

    /// Reads and validates a configuration file's text.
    ///
    /// - Parameters:
    ///   - yaml: The text; YAML 1.1 without tags and duplicate keys, at most ``fileSizeLimit`` bytes.
    ///   - file: Path of the file, for errors and for what is named relative to it.
    ///   - surroundings: Gives access to included files, to environment variables and to texts in files.
    ///   - host: The instances among which the configuration is to work.
    ///   - checkRegex: Gives what is wrong with a PCRE2 expression, nil when it is valid; this target compiles none.
    ///   - checkFile: Gives what is wrong with a file that the configuration names; this target reads none.
    ///   - warn: Is called for each thing that should be corrected but does not keep the configuration from being used.
    /// - Returns: A configuration that keeps every rule.
    /// - Throws: Everything that is wrong with the file, not the first error alone.
    package static func load(
        yaml: String,
        file: String,
        surroundings: any Surroundings = NoSurroundings(),
        host: SharedHost = SharedHost(),
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] },
        warn: (ConfigurationError) -> Void = { _ in }
    ) throws(ConfigurationErrors) -> Configuration {
        try load(
            bytes: Array(yaml.utf8),
            file: file,
            surroundings: surroundings,
            host: host,
            checkRegex: checkRegex,
            checkFile: checkFile,
            warn: warn
        )
    }

    /// Reads and validates a configuration file's bytes: UTF-8, or UTF-16 as some programs on Windows save it.
    ///
    /// - Parameters:
    ///   - bytes: The file, at most ``fileSizeLimit`` bytes.
    ///   - file: Path of the file, for errors and for what is named relative to it.
    ///   - surroundings: Gives access to included files, to environment variables and to texts in files.
    ///   - host: The instances among which the configuration is to work.
    ///   - shared: What the cluster adds to the file; nil for nothing.
    ///   - checkRegex: Gives what is wrong with a PCRE2 expression, nil when it is valid.
    ///   - checkFile: Gives what is wrong with a file that the configuration names.
    ///   - warn: Is called for each thing that should be corrected but does not keep the configuration from being used.
    /// - Returns: A configuration that keeps every rule.
    /// - Throws: Everything that is wrong with the file, not the first error alone.
    package static func load(
        bytes: [UInt8],
        file: String,
        surroundings: any Surroundings = NoSurroundings(),
        host: SharedHost = SharedHost(),
        shared: SharedPart? = nil,
        checkRegex: (String) -> String?,
        checkFile: (ConfiguredFile) -> [FileProblem] = { _ in [] },
        warn: (ConfigurationError) -> Void = { _ in }
    ) throws(ConfigurationErrors) -> Configuration {
        let report = FaultReport(file: file, host: host)
        var inclusion = Inclusion(report: report, surroundings: surroundings)
        let configuration = inclusion.tree(of: bytes, named: file, sharing: shared).flatMap { root in
            Configuration.read(Field(value: root.value, location: root.location, path: "", report: report))
        }
        report.check(regex: checkRegex, file: checkFile)
        let errors = report.finish()
        for warning in report.warnings { warn(warning) }
        if let errors { throw errors }
        guard let configuration else {
            preconditionFailure("a configuration that cannot be read has errors")
        }
        return configuration
    }
}
