extension TracingSettings {
    /// The maximum number of custom attributes.
    private static let attributeLimit = 64

    /// Parses the `traces` section; nil if it is `off` or has no valid collector URL.
    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isOff { return nil }
        guard let section = Section(field, keys: ["to", "sample", "headers", "ca", "attributes", "queue"]) else {
            return nil
        }
        let purpose = "the URL of a collector, such as http://127.0.0.1:4318"
        let url = section.required("to", purpose).flatMap(readCollectorURL)
        var traces = Self(url: url ?? "")
        traces.sample = section.read("sample", default: Sampling(), Sampling.read)
        traces.headers = section.read("headers", default: []) { $0.headerLines(for: .traceExport) }
        traces.caFile = section.readOptional("ca") { $0.caFile() }
        traces.attributes = section.read("attributes", default: [:], readAttributes)
        traces.queueSize = section.read("queue", default: traces.queueSize) { $0.size(in: 1 << 20...1 << 30) }
        return url == nil ? nil : traces
    }

    private static func readAttributes(_ field: ConfigurationValue) -> [String: String]? {
        var attributes: [String: String] = [:]
        for entry in field.namedEntries("names and values, such as deployment.environment.name", limit: attributeLimit)
        {
            guard !entry.name.isEmpty, NameSyntax.isPrintable(entry.name) else {
                entry.reportErrorAtKey("must be the name of an attribute, such as deployment.environment.name")
                continue
            }
            attributes[entry.name] = entry.field.text(expecting: "a value")
        }
        return attributes
    }

    // MARK: The URL

    /// Parses the collector URL, appending `/v1/traces` unless it has a traces path or a query.
    private static func readCollectorURL(_ field: ConfigurationValue) -> String? {
        let expected = "the URL of an OTLP/HTTP collector, such as http://127.0.0.1:4318"
        guard let url = field.webURL(expecting: expected) else { return nil }
        if url.port == 4317 {
            field.warn("4317 is the OTLP/gRPC port; OTLP/HTTP uses 4318")
        }
        var path = url.target
        if path.contains("?") || path.hasSuffix("/traces") { return url.text }
        while path.hasSuffix("/") { path.removeLast() }
        return "\(url.origin)\(path)/v1/traces"
    }
}

extension TracingSettings.Sampling {
    /// Parses a sampling rate, or a mapping.
    static func read(_ field: ConfigurationValue) -> Self? {
        var sample = Self()
        guard case .mapping = field.value else {
            sample.ratePerMillion = readSamplingRate(field)
            return sample
        }
        guard let section = Section(field, keys: ["share", "header", "parent"]) else { return nil }
        sample.ratePerMillion = section.readOptional("share", readSamplingRate)
        sample.header = section.readOptional("header") { field in
            let expected = "a request header, such as x-trace"
            guard let name = field.text(expecting: expected) else { return nil }
            guard NameSyntax.isHTTPToken(name) else {
                field.failExpecting(expected)
                return nil
            }
            return name.lowercased()
        }
        sample.followsParents = section.readOptional("parent") { field in
            field.choice(of: ["follow", "ignore"]).map { $0 == "follow" }
        }
        return sample
    }

    private static func readSamplingRate(_ field: ConfigurationValue) -> Int? {
        let expected = "a rate of 0% to 100%, such as 10% or 0.1%"
        guard let text = field.value.scalar else {
            field.failExpecting(expected)
            return nil
        }
        guard text.hasSuffix("%"), let share = partsPerMillion(text.dropLast()), share <= 1_000_000 else {
            let isNumber = partsPerMillion(text[...]).map { $0 <= 1_000_000 } ?? false
            field.failExpecting(expected, remedy: isNumber ? "write \(text)% for a percentage" : nil)
            return nil
        }
        return share
    }

    /// Converts a percentage with up to four decimals to parts per million.
    private static func partsPerMillion(_ text: Substring) -> Int? {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 2, let whole = Quantity.unsignedInteger(parts[0]), whole <= 1_000 else { return nil }
        guard parts.count == 2 else { return whole * 10_000 }
        let decimals = parts[1]
        guard (1...4).contains(decimals.utf8.count), decimals.utf8.allSatisfy({ (0x30...0x39).contains($0) }) else {
            return nil
        }
        let padded = decimals + String(repeating: "0", count: 4 - decimals.utf8.count)
        return Int(padded).map { whole * 10_000 + $0 }
    }
}

extension Listener {
    /// Parses whether the listener's requests are traced, and how they are sampled.
    mutating func readTraces(_ field: ConfigurationValue?) {
        switch field?.value.boolValue {
        case false?: sample = nil
        case true?: sample = TracingSettings.Sampling()
        case nil: sample = field.flatMap(TracingSettings.Sampling.read) ?? TracingSettings.Sampling()
        }
    }

    /// Returns the listener with unset sampling settings taken from `traces`; tracing is off without that section.
    func inheritingTraceSampling(by traces: TracingSettings?) -> Self {
        var listener = self
        listener.sample = traces.flatMap { traces in self.sample?.inheriting(traces.sample) }
        return listener
    }
}
