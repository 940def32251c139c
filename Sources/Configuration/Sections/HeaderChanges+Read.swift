extension Route.HeaderChanges {
    fileprivate static let nameLimit = 64

    static func read(_ field: Field, for direction: HeaderDirection) -> Self? {
        guard let section = Section(field, keys: ["set", "add", "remove"]) else { return nil }
        var changes = Self()
        changes.set = section.read("set", default: []) { $0.headerLines(for: direction) }
        changes.add = section.read("add", default: []) { $0.headerLines(for: direction) }
        let list = section.field("remove")?.list(of: "names of fields", limit: nameLimit) ?? []
        let written = Set((changes.set + changes.add).map { $0.name.lowercased() })
        changes.remove = list.compactMap { field in
            guard let name = field.text(expecting: "the name of a field") else { return nil }
            if let fault = direction.fault(of: name) {
                field.fail(fault)
                return nil
            }
            if name == "*", case .response = direction {
                field.fail("stands for all fields in request_headers alone; name those that answers shall not have")
            }
            if written.contains(name.lowercased()) {
                field.fail("is set or added as well; fields under set replace what is there, so leave it out here")
            }
            return name.lowercased()
        }
        if changes.isEmpty, section.field("set") == nil, section.field("add") == nil, section.field("remove") == nil {
            field.fail("changes nothing; give it set, add or remove, or take it away")
        }
        return changes
    }
}

/// Whose header fields are changed, which decides which of them may be.
enum HeaderDirection {
    case request
    case response
    /// The fields of a fixed answer.
    case answer
    /// Those of a health check's request.
    case check
    /// Those of a request that brings spans to a collector.
    case export
    /// Those of a request for a list of backends.
    case fetch

    /// Fields of one connection, and those that frame a message: what they say has to be true of the node's connection.
    private static let reserved: Set<String> = [
        "connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
        "upgrade",
    ]

    /// What is wrong with a field's name, and what to do; nil when it may be changed.
    func fault(of name: String) -> String? {
        guard Names.isToken(name) else {
            return "\(Shown.text(name)) is not a valid header name; use letters, digits and -"
        }
        let lower = name.lowercased()
        switch (self, lower) {
        case (_, _) where Self.reserved.contains(lower):
            return "\(lower) belongs to the connection, not to the message, and is the node's to write; leave it out"
        case (.request, "host"): return "host cannot be changed here; use rewrite: {host: ...}"
        case (.request, "expect"), (.check, "expect"): return "expect is between client and backend; leave it out"
        case (.check, "host"): return "host has a key of its own, beside headers"
        case (.export, "host"), (.export, "content-type"), (.fetch, "host"), (.fetch, "accept-encoding"),
            (.fetch, "range"), (.fetch, "if-none-match"), (.fetch, "if-modified-since"):
            return "\(lower) is the node's to write; leave it out"
        case (.answer, "date"): return "date is the node's to write; leave it out"
        default: return nil
        }
    }
}

extension Field {
    /// Bytes of a field's value.
    private static let valueLimit = 4_096
    private static let valuesLimit = 16
    private static let linesLimit = 128

    /// A mapping of names of header fields to a value or a list of values.
    func headerLines(for direction: HeaderDirection) -> [Route.HeaderLine]? {
        var seen: Set<String> = []
        let lines = named("header names and values", limit: Route.HeaderChanges.nameLimit).flatMap { entry in
            if let fault = direction.fault(of: entry.name) {
                entry.failName(fault)
                return [Route.HeaderLine]()
            }
            guard seen.insert(entry.name.lowercased()).inserted else {
                entry.failName("the name is given twice, in another case; keep one, with a list of values")
                return []
            }
            return entry.field.list(of: "values", limit: Self.valuesLimit).compactMap { field in
                field.headerValue().map { Route.HeaderLine(name: entry.name, value: $0) }
            }
        }
        guard lines.count <= Self.linesLimit else {
            fail("must be at most \(Self.linesLimit) values in all, got \(lines.count); clients take no more fields")
            return nil
        }
        return lines
    }

    /// A value that no reader can take for more than one line.
    private func headerValue() -> String? {
        guard let text = hiddenText(expecting: "a value") else { return nil }
        guard text.utf8.allSatisfy({ (0x20...0x7E).contains($0) }) else {
            fail("a header value is visible ASCII, without line breaks and control characters; encode what is not")
            return nil
        }
        guard !text.hasPrefix(" "), !text.hasSuffix(" ") else {
            fail("spaces around a header value do not arrive; remove them")
            return nil
        }
        guard text.utf8.count <= Self.valueLimit else {
            fail("must be at most \(Self.valueLimit) bytes long, got \(text.utf8.count)")
            return nil
        }
        return text
    }

    /// A host name or an IP literal, without a port.
    func hostName() -> String? {
        let expected = "a host such as www.example.com"
        guard let text = text(expecting: expected) else { return nil }
        if let template = hostTemplate(text) { return template }
        if text.contains(":"), !text.hasPrefix("[") {
            failExpecting(expected, remedy: "write the port under port")
            return nil
        }
        guard let host = Route.Host.read(self) else { return nil }
        guard case .exact(let name) = host else {
            failExpecting(expected, remedy: "a pattern is no host")
            return nil
        }
        return name
    }

    /// A host that is known only when a request comes; the request is refused if the result is no valid host.
    private func hostTemplate(_ text: String) -> String? {
        let template = Template(text)
        guard template.hasValues else { return nil }
        let isHost = template.parts.allSatisfy { part in
            if case .text(let text) = part { Names.isVisibleASCII(text) && !text.contains("/") } else { true }
        }
        if !isHost { fail("a host has letters, digits, - and . besides names in ${}; leave scheme and path out") }
        return text
    }

    /// A host as a Host field holds it: with a port if it has one.
    func hostAndPort() -> String? {
        let expected = "a host such as app.internal or app.internal:8080"
        guard let text = text(expecting: expected) else { return nil }
        if let template = hostTemplate(text) { return template }
        var host = text[...]
        if !text.hasSuffix("]"), let colon = text.lastIndex(of: ":") {
            guard let port = Quantity.integer(String(text[text.index(after: colon)...])), (1...65_535).contains(port)
            else {
                failExpecting(expected, remedy: "a port is 1 to 65535")
                return nil
            }
            host = text[..<colon]
        }
        var name = self
        name.value = .quoted(String(host))
        return name.hostName().map { _ in text.lowercased() }
    }
}
