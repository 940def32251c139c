import ApusConfiguration
import Base

/// Reads the annotations of ingress-nginx on one Ingress, and collects what its author has to be told.
final class IngressAnnotations {
    static let prefix = "nginx.ingress.kubernetes.io/"
    static let classKey = "kubernetes.io/ingress.class"
    /// Beginnings of annotations that look as if ingress-nginx read them.
    private static let foreignPrefixes = ["ingress.kubernetes.io/", "nginx.org/"]

    private let origin: String
    private let all: [String: String]
    /// What the ConfigMap says where an annotation does not.
    private let defaults: [String: String]
    private(set) var faults: [PartFault] = []
    /// Whether a rule for who gets in cannot be applied, so that no route may open.
    private(set) var isClosed = false

    init(_ all: [String: String], of origin: String, defaults: [String: String]) {
        (self.all, self.origin, self.defaults) = (all, origin, defaults)
    }

    /// Whether an annotation is of any use to a controller of Ingresses.
    static func isForControllers(_ key: String) -> Bool {
        key == classKey || key.hasPrefix(prefix) || foreignPrefixes.contains(where: key.hasPrefix)
            || key.hasPrefix("cert-manager.io/") || key == "kubernetes.io/tls-acme"
    }

    /// The annotation alone, whatever the ConfigMap says; nil for an empty one.
    func own(_ name: String) -> String? { (all[Self.prefix + name]?.trimmed).flatMap { $0.isEmpty ? nil : $0 } }

    subscript(name: String) -> String? { own(name) ?? defaults[name] }

    /// As Go reads it.
    static func truth(_ text: String?) -> Bool? {
        switch text?.trimmed {
        case "1", "t", "T", "true", "TRUE", "True": true
        case "0", "f", "F", "false", "FALSE", "False": false
        default: nil
        }
    }

    func truth(_ name: String) -> Bool? { read(name, expecting: "true or false", Self.truth) }

    func integer(_ name: String, in range: ClosedRange<Int>) -> Int? {
        read(name, expecting: "a number from \(range.lowerBound) to \(range.upperBound), without a unit") { text in
            Int(text).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// The values between commas; empty where there is none.
    func list(_ name: String) -> [String] {
        self[name]?.split(separator: ",").map(\.trimmed).filter { !$0.isEmpty } ?? []
    }

    /// A value that cannot be read is reported and ignored, as ingress-nginx ignores it.
    func read<Value>(_ name: String, expecting expected: String, _ parse: (String) -> Value?) -> Value? {
        guard let text = self[name] else { return nil }
        let value = parse(text)
        if value == nil { warn(name, "is ignored; write \(expected)") }
        return value
    }

    /// `subject`: An annotation, or a field of the Ingress.
    func warn(_ subject: String, _ message: String) { note(subject, message, isWarning: true) }

    /// Reports a rule for who gets in that cannot be applied.
    func close(_ subject: String, _ message: String) {
        isClosed = true
        note(subject, "\(message); until then the routes answer 503", isWarning: false)
    }

    /// Reports something that is left out, while the rest is served.
    func refuse(_ subject: String, _ message: String) { note(subject, message, isWarning: false) }

    private func note(_ subject: String, _ message: String, isWarning: Bool) {
        let fault = PartFault(
            origin: origin,
            path: PlainText.of(subject, bytesMax: 128),
            message: PlainText.of(message, bytesMax: 768),
            isWarning: isWarning
        )
        if faults.count < 64, !faults.contains(fault) { faults.append(fault) }
    }

    /// Reports all annotations that have no effect here, and those that never had any.
    func review() {
        for (key, value) in all.sorted(by: { $0.key < $1.key }) {
            if Self.foreignPrefixes.contains(where: key.hasPrefix) {
                warn(key, "has no effect, as in ingress-nginx, whose annotations begin with \(Self.prefix)")
            }
            guard key.hasPrefix(Self.prefix) else { continue }
            let name = String(key.dropFirst(Self.prefix.count))
            let isOff = value.trimmed.isEmpty || value.trimmed == "off" || Self.truth(value) == false
            switch AnnotationTable.fates[name] {
            case .applied, .unneeded: break
            case .lost(let consequence): if !isOff { warn(name, "has no effect: \(consequence)") }
            case .lostIfOff(let consequence): if isOff { warn(name, "has no effect: \(consequence)") }
            case .closes(let remedy): if !isOff { close(name, remedy) }
            case nil:
                let hint = name.contains("limit") ? "; nobody is limited, unless you write limit-rps or limit-rpm" : ""
                warn(name, "is no annotation of ingress-nginx, and has no effect there or here\(hint)")
            }
        }
    }
}
