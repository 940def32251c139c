package import ApusConfiguration
import Base
import HTTPWire

/// Reads the head that a route sends to its backend: what belongs in the key, and whether it has credentials.
package final class RequestRules: Sendable {
    /// What a request's headers mean for the cache.
    package struct Traits: Equatable {
        package var hasCredentials: Bool = false
        /// Whether the client has a copy to revalidate.
        package var hasValidators: Bool = false
        /// Whether the request has a range, or a precondition that can fail.
        package var isRestricted: Bool = false
        package var wantsStream: Bool = false
        /// Whether a header could make the backend serve another URL or method.
        package var hasOverride: Bool = false

        package init() {}
    }

    private static let overrideNames: HeaderNameSet = HeaderNameSet([
        "x-original-url", "x-original-uri", "x-rewrite-url", "x-original-host", "x-host", "x-http-host-override",
        "x-http-method-override", "x-http-method", "x-method-override",
    ])
    private static let forwardingPrefix: HeaderNameSet = HeaderNameSet(["x-forwarded-"])
    /// The variables that differ between clients, requests or nodes, and would prevent all hits.
    private static let unkeyedVariables: [Template.Variable] = [
        .requestID, .clientAddress, .clientPort, .unixTime, .nodeName,
    ]

    /// The other variables in headers that have an unkeyed one; the caller adds their values to the key.
    package let keyedVariables: [Template.Variable]
    /// The headers that the route or its authentication changes, whose lines are part of the key.
    private let keyedNames: HeaderNameSet
    private let unkeyedNames: HeaderNameSet
    /// The headers that cannot carry a client's credentials or overrides, because the route replaces them.
    private let replacedNames: HeaderNameSet

    package init(_ changes: Route.HeaderChanges, identityHeaders: [String]) {
        var (keyed, unkeyed): ([String], [String]) = (identityHeaders + changes.remove, [])
        let lines: [Route.HeaderLine] = changes.set + changes.add
        for line in lines {
            if line.variables.contains(where: Self.unkeyedVariables.contains) {
                unkeyed.append(line.name.lowercased())
            } else {
                keyed.append(line.name)
            }
        }
        self.keyedVariables = lines.filter { unkeyed.contains($0.name.lowercased()) }.flatMap(\.variables)
            .filter { !Self.unkeyedVariables.contains($0) }
        (self.keyedNames, self.unkeyedNames) = (HeaderNameSet(keyed), HeaderNameSet(unkeyed))
        let replaced: [Route.HeaderLine] = changes.set.filter {
            $0.variables.isEmpty || !["cookie", "authorization"].contains($0.name.lowercased())
        }
        self.replacedNames = HeaderNameSet(replaced.map(\.name))
    }

    /// Returns the target in a request head.
    package static func target(of head: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let space: UInt8 = UInt8(ascii: " ")
        return UnsafeRawBufferPointer(rebasing: head.drop { $0 != space }.dropFirst().prefix { $0 != space })
    }

    /// Appends the target and the keyed headers of a request head to `key`, and returns the request's traits.
    package func read(_ head: UnsafeRawBufferPointer, appendingTo key: inout [UInt8]) -> Traits {
        key.appendLine("target", Self.target(of: head))
        var traits: Traits = Traits()
        for line in HeaderLines(head) {
            switch line.knownHeader {
            case .host: key.appendLine("host", line.value)
            case .xForwardedHost, .xForwardedProto, .xForwardedPort, .xForwardedPrefix:
                // Only Apus and trusted proxies write these, always in one spelling.
                if !self.unkeyedNames.contains(line.name) { key += UnsafeRawBufferPointer(rebasing: head[line.range]) }
            case .forwarded where !self.replacedNames.contains(line.name): ForwardedSite.append(line.value, to: &key)
            case let known:
                let isRoutine: Bool = CredentialNames.isRoutine(known)
                let isKeyed: Bool = !isRoutine && self.read(line, into: &traits) || self.keyedNames.contains(line.name)
                guard isKeyed, !self.unkeyedNames.contains(line.name) else { continue }
                // HTTP/2 and HTTP/3 clients send the same names in lower case.
                key += line.name.lazy.map(ASCII.lowercased)
                key.appendLine("", line.value)
            }
        }
        return traits
    }

    /// Updates the traits for one header, and returns whether it may say which URL the client asked for.
    private func read(_ line: HeaderLines.Line, into traits: inout Traits) -> Bool {
        let name: UnsafeRawBufferPointer = line.name
        if line.isNamed("accept"), line.value.begins(with: "text/event-stream") { traits.wantsStream = true }
        if CredentialNames.isExempt(name) { return false }
        if line.isNamed("if-none-match") || line.isNamed("if-modified-since") {
            traits.hasValidators = true
        } else if line.isNamed("range") || name.begins(with: "if-") {
            traits.isRestricted = true
        } else if !self.replacedNames.contains(name) {
            if Self.overrideNames.contains(name) { traits.hasOverride = true }
            if CredentialNames.suggestsCredentials(name) { traits.hasCredentials = true }
        }
        return Self.forwardingPrefix.contains(UnsafeRawBufferPointer(rebasing: name.prefix(12)))
    }
}

extension [UInt8] {
    /// Appends a line of a cache key; `value` must have no line break.
    package mutating func appendLine(_ name: StaticString, _ value: UnsafeRawBufferPointer) {
        self += UnsafeRawBufferPointer(name)
        self += UnsafeRawBufferPointer(": ")
        self += value
        self += UnsafeRawBufferPointer("\r\n")
    }
}

extension Route.HeaderLine {
    fileprivate var variables: [Template.Variable] {
        Template(self.value).parts.compactMap { if case .value(let variable, _) = $0 { variable } else { nil } }
    }
}
