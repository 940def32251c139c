import ApusConfiguration
import Base
import Import

/// Parses the ingress-nginx annotations of one Ingress and collects errors and warnings.
final class IngressAnnotations {
    static let annotationPrefix = "nginx.ingress.kubernetes.io/"
    static let ingressClassAnnotation = "kubernetes.io/ingress.class"
    /// Prefixes of similar annotations that ingress-nginx does not read.
    private static let otherControllerPrefixes = ["ingress.kubernetes.io/", "nginx.org/"]

    private let ingressDisplayName: String
    private let valuesByKey: [String: String]
    /// Default annotation values from the ingress-nginx ConfigMap, by annotation name.
    private let configMapDefaults: [String: String]
    private(set) var diagnostics: [DynamicConfigDiagnostic] = []
    /// Whether all routes are disabled because an access rule cannot be applied.
    private(set) var routesAreDisabled = false

    init(_ valuesByKey: [String: String], of origin: String, configMapDefaults: [String: String]) {
        (self.valuesByKey, self.ingressDisplayName, self.configMapDefaults) = (valuesByKey, origin, configMapDefaults)
    }

    /// Whether an annotation is relevant to an Ingress controller.
    static func isIngressControllerKey(_ key: String) -> Bool {
        key == ingressClassAnnotation || key.hasPrefix(annotationPrefix)
            || otherControllerPrefixes.contains(where: key.hasPrefix)
            || key.hasPrefix("cert-manager.io/") || key == "kubernetes.io/tls-acme"
    }

    /// The annotation's value on the Ingress itself, ignoring ConfigMap defaults.
    ///
    /// Nil if it is missing or empty.
    func valueIgnoringDefaults(forAnnotation name: String) -> String? {
        (valuesByKey[Self.annotationPrefix + name]?.trimmed).flatMap { $0.isEmpty ? nil : $0 }
    }

    subscript(name: String) -> String? { valueIgnoringDefaults(forAnnotation: name) ?? configMapDefaults[name] }

    /// Parses a boolean like Go's `strconv.ParseBool`.
    static func parseBool(_ text: String?) -> Bool? {
        switch text?.trimmed {
        case "1", "t", "T", "true", "TRUE", "True": true
        case "0", "f", "F", "false", "FALSE", "False": false
        default: nil
        }
    }

    func bool(forAnnotation name: String) -> Bool? { parseAnnotation(name, expecting: "true or false", Self.parseBool) }

    func integer(forAnnotation name: String, in range: ClosedRange<Int>) -> Int? {
        parseAnnotation(name, expecting: "a number from \(range.lowerBound) to \(range.upperBound), without a unit") {
            text in
            Int(text).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// Parses a comma-separated list.
    ///
    /// Empty if the annotation is missing.
    func commaSeparatedValues(forAnnotation name: String) -> [String] {
        self[name]?.split(separator: ",").map(\.trimmed).filter { !$0.isEmpty } ?? []
    }

    /// Translates `configuration-snippet` or `server-snippet`; nil if it is missing or invalid.
    func snippet(_ name: String) -> NginxSnippetTranslator.TranslatedSnippet? {
        self[name].flatMap {
            NginxSnippetTranslator.translateSnippet($0, in: name == "server-snippet" ? .server : .location)
        }
    }

    /// Parses an annotation's value.
    ///
    /// An invalid value is reported, and ignored as in ingress-nginx.
    func parseAnnotation<Value>(_ name: String, expecting formatDescription: String, _ parse: (String) -> Value?)
        -> Value?
    {
        guard let text = self[name] else { return nil }
        let value = parse(text)
        if value == nil { warn(name, "is ignored; expected \(formatDescription)") }
        return value
    }

    /// Reports a warning about an annotation or a field of the Ingress.
    func warn(_ annotationOrField: String, _ message: String) {
        recordDiagnostic(annotationOrField, message, isWarning: true)
    }

    /// Reports a difference from ingress-nginx that a site may rely on, and that is therefore no problem of the node.
    func advise(_ annotation: String, _ message: String) {
        recordDiagnostic(annotation, message, isWarning: true) { $0.isAdvisory = true }
    }

    /// Reports a setting that is ignored, which fails `apus import ingress` if `losesProtection` is set.
    func warn(_ annotation: String, _ message: String, losesProtection: Bool) {
        recordDiagnostic(annotation, message, isWarning: true) { $0.losesProtection = losesProtection }
    }

    /// Reports a host that another namespace owns.
    func reportForeignHost(_ message: String) {
        recordDiagnostic("spec.rules", message, isWarning: false)
    }

    /// Reports an access rule that cannot be applied, and disables the routes.
    func reportErrorAndDisableRoutes(_ annotationOrField: String, _ message: String) {
        routesAreDisabled = true
        recordDiagnostic(annotationOrField, "\(message); until then the routes return 503", isWarning: false)
    }

    /// Reports an error that affects only part of the Ingress.
    func reportError(_ annotationOrField: String, _ message: String) {
        recordDiagnostic(annotationOrField, message, isWarning: false)
    }

    private func recordDiagnostic(
        _ annotationOrField: String,
        _ message: String,
        isWarning: Bool,
        adjust: (inout DynamicConfigDiagnostic) -> Void = { _ in }
    ) {
        var diagnostic = DynamicConfigDiagnostic(
            origin: ingressDisplayName,
            keyPath: TextSanitizer.sanitize(annotationOrField, maxBytes: 128),
            message: TextSanitizer.sanitize(message, maxBytes: 768),
            isWarning: isWarning
        )
        adjust(&diagnostic)
        if diagnostics.count < 64, !diagnostics.contains(diagnostic) { diagnostics.append(diagnostic) }
    }

    /// Reports unsupported and unknown annotations.
    func reportUnsupported() {
        for (key, value) in valuesByKey.sorted(by: { $0.key < $1.key }) {
            if Self.otherControllerPrefixes.contains(where: key.hasPrefix) {
                warn(key, "has no effect: like ingress-nginx, Apus expects the prefix \(Self.annotationPrefix)")
            }
            guard key.hasPrefix(Self.annotationPrefix) else { continue }
            let name = String(key.dropFirst(Self.annotationPrefix.count))
            let isOff = value.trimmed.isEmpty || value.trimmed == "off" || Self.parseBool(value) == false
            switch IngressAnnotationSupportTable.supportByName[name] {
            case .applied, .unneeded: break
            case .ignored(let consequence): if !isOff { warn(name, "has no effect: \(consequence)") }
            case .ignoredIfOff(let consequence): if isOff { warn(name, "has no effect: \(consequence)") }
            case .failsClosed(let remedy): if !isOff { reportErrorAndDisableRoutes(name, remedy) }
            case nil:
                let hint = name.contains("limit") ? "; no limit applies unless you set limit-rps or limit-rpm" : ""
                warn(name, "is not an ingress-nginx annotation and has no effect\(hint)")
            }
        }
    }
}
