package import ApusConfiguration

extension BackendListEntry {
    /// Parses a backend list file, with entries as in `backends` or groups as in Prometheus `file_sd`.
    ///
    /// - Parameters:
    ///   - bytes: The file, in YAML or JSON.
    ///   - file: Its path, for error messages.
    ///   - maxSize: The maximum size in bytes.
    /// - Returns: The backends in file order; none for `[]`.
    /// - Throws: All errors in the file.
    package static func parseList(
        bytes: [UInt8],
        file: String,
        maxSize: Int = Configuration.maxBackendListBytes
    ) throws(ConfigurationErrors) -> [Self] {
        if bytes.count <= maxSize, let list = parseAddressLines(of: bytes) { return list }
        let report = ValidationReport(file: file)
        let source = report.addSourceFile(named: file)
        let list = parseTree(of: bytes, maxSize: maxSize, fileIndex: source, report: report).map { tree in
            readList(ConfigurationValue(value: tree.value, location: tree.location, keyPath: "", report: report))
        }
        if let errors = report.finalizeErrors() { throw errors }
        return list ?? []
    }

    private static func parseTree(of bytes: [UInt8], maxSize: Int, fileIndex: Int, report: ValidationReport)
        -> ConfigurationTree?
    {
        guard bytes.count <= maxSize else {
            report.addError("must be at most \(maxSize >> 20) MiB; split it into several lists")
            return nil
        }
        do throws(YAMLSourceText.Problem) {
            let text = try YAMLSourceText.decodeForYAMLParser(bytes)
            report.setSourceText(text, ofFileAt: fileIndex)
            return YAMLReader.makeTree(of: text, report: report, fileIndex: fileIndex)
        } catch {
            report.addError(error.message, at: error.location)
            return nil
        }
    }

    private static func readList(_ field: ConfigurationValue) -> [Self] {
        let sample = "a list of backends, such as [\"10.0.1.10:8000\"]"
        switch field.value {
        case .list(let elements) where elements.isEmpty:
            return []
        case .list:
            let backends = field.list(of: "backends", limit: Pool.maxBackends).flatMap(readElement)
            if backends.count > Pool.maxBackends {
                field.reportError("must have at most \(Pool.maxBackends) backends, got \(backends.count)")
            }
            return backends
        case .mapping(let entries) where entries.isEmpty:
            // This case also covers a file with only comments, which parses as an empty mapping.
            field.reportError("is empty; write \(sample), or [] for none")
        case .mapping(let entries) where entries.contains { $0.key == "backends" }:
            field.reportError("must be the list itself; remove the 'backends' key")
        case .plain, .quoted, .secret, .mapping, .invalid:
            field.reportExpected(sample)
        }
        return []
    }

    private static func readElement(_ field: ConfigurationValue) -> [Self] {
        guard case .mapping(let entries) = field.value, entries.contains(where: { $0.key == "targets" }) else {
            return read(field).map { [$0] } ?? []
        }
        guard let targets = ConfigurationSection(field, keys: ["targets", "labels"])?.field("targets") else {
            return []
        }
        // A Prometheus `file_sd` group may have an empty list of targets.
        if case .list(let elements) = targets.value, elements.isEmpty { return [] }
        return targets.list(of: "addresses", limit: Pool.maxBackends).compactMap { target in
            target.endpoint(for: .connecting).map { Self(name: target.value.scalar ?? "", address: $0) }
        }
    }
}
