import ApusConfiguration

extension TracingSettings {
    /// The maximum number of OpenTelemetry resource attributes in `traces.attributes`.
    private static let maxAttributes = 64

    /// Parses the `traces` section; nil if it is `off` or has no valid collector URL.
    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isOff { return nil }
        guard let section = ConfigurationSection(field, TopLevelKeys.traces) else { return nil }
        let purpose = "the URL of a collector, such as http://127.0.0.1:4318"
        let url = section.requiredField("to", hintIfMissing: purpose).flatMap(readCollectorURL)
        var traces = Self(collectorURL: url ?? "")
        traces.sampling = section.read("sample", default: Sampling(), Sampling.read)
        traces.exportHeaders = section.read("headers", default: []) { $0.parseHeaderLines(for: .traceExport) }
        traces.caFile = section.readOptional("ca") { $0.parseCAFilePath() }
        traces.resourceAttributes = section.read("attributes", default: [:], readAttributes)
        traces.maxQueuedBytes = section.size("queue") ?? traces.maxQueuedBytes
        return url == nil ? nil : traces
    }

    private static func readAttributes(_ field: ConfigurationValue) -> [String: String]? {
        var attributes: [String: String] = [:]
        for entry in field.namedEntries("names and values, such as deployment.environment.name", limit: maxAttributes) {
            guard !entry.name.isEmpty, NameSyntax.isPrintable(entry.name) else {
                entry.reportErrorAtKey("must be the name of an attribute, such as deployment.environment.name")
                continue
            }
            attributes[entry.name] = entry.field.text(expecting: "a value")
        }
        return attributes
    }

    // MARK: The URL

    /// Parses the OTLP collector URL, appending `/v1/traces` unless it ends in `/traces` or has a query.
    private static func readCollectorURL(_ field: ConfigurationValue) -> String? {
        let expected = "the URL of an OTLP/HTTP collector, such as http://127.0.0.1:4318"
        guard let url = field.parseHTTPURL(expecting: expected) else { return nil }
        if url.port == 4317 {
            field.reportWarning("4317 is the OTLP/gRPC port; OTLP/HTTP uses 4318")
        }
        var path = url.pathAndQuery
        if path.contains("?") || path.hasSuffix("/traces") { return url.text }
        while path.hasSuffix("/") { path.removeLast() }
        return "\(url.origin)\(path)/v1/traces"
    }
}

extension TracingSettings.Sampling {
    /// Parses sampling settings, given as a rate alone or as a mapping of options.
    static func read(_ field: ConfigurationValue) -> Self? {
        var sample = Self()
        guard case .mapping = field.value else {
            sample.ratePerMillion = field.partsPerMillion(.samplingRate)
            return sample
        }
        guard let section = ConfigurationSection(field, ListenerKeys.sampling) else { return nil }
        sample.ratePerMillion = section.partsPerMillion("share")
        sample.controlHeader = section.readOptional("header") { field in
            let expected = "a request header, such as x-trace"
            guard let name = field.text(expecting: expected) else { return nil }
            guard NameSyntax.isHTTPToken(name) else {
                field.reportExpected(expected)
                return nil
            }
            return name.lowercased()
        }
        sample.honorsTraceparent = section.keyword("parent").map { $0 == "follow" }
        return sample
    }
}

extension Listener {
    /// Parses whether the listener's requests are traced, and how they are sampled.
    mutating func readTraceSampling(_ field: ConfigurationValue?) {
        switch field?.value.boolValue {
        case false?: traceSampling = nil
        case true?: traceSampling = TracingSettings.Sampling()
        case nil: traceSampling = field.flatMap(TracingSettings.Sampling.read) ?? TracingSettings.Sampling()
        }
    }

    /// Returns the listener with unset sampling settings taken from `traces`; tracing is off without that section.
    func inheritingTraceSampling(from traces: TracingSettings?) -> Self {
        var listener = self
        listener.traceSampling = traces.flatMap { traces in self.traceSampling?.inheriting(traces.sampling) }
        return listener
    }
}
