/// Flattens values into stable lines such as `pools[web].timeouts.connect: 2.0 seconds`.
///
/// Paths consist of property and case names. When renaming one, update the recorded paths too, but not the text after
/// the colon.
package enum ValueSnapshot {
    /// One line per leaf value.
    package static func lines(of value: Any, at path: String) -> [String] {
        if let duration = value as? Duration { return ["\(path): \(duration)"] }
        if let text = value as? String { return ["\(path): \(text.debugDescription)"] }
        let mirror = Mirror(reflecting: value)
        if mirror.displayStyle == .optional {
            return mirror.children.first.map { self.lines(of: $0.value, at: path) } ?? ["\(path): none"]
        }
        if mirror.displayStyle == .collection { return self.lines(ofList: mirror.children.map(\.value), at: path) }
        guard !mirror.children.isEmpty else { return ["\(path): \(value)"] }
        return mirror.children.flatMap { label, value in
            let kind = String(describing: type(of: value))
            // Treat the options of routes and pools as direct properties.
            if kind.hasPrefix("CopyOnWrite<"), let options = Mirror(reflecting: value).descendant("box", "value") {
                return self.lines(of: options, at: path)
            }
            if kind.hasPrefix("ChunkedList<"), let list = value as? any Sequence {
                return self.lines(ofList: list.map { $0 }, at: "\(path).\(label ?? "")")
            }
            guard kind.hasPrefix("Boxed<") else {
                return self.lines(of: value, at: "\(path).\(label ?? "")")
            }
            // A wrapped property is stored under its name with a leading underscore.
            let boxed = Mirror(reflecting: value).descendant("box", "some", "value")
            return self.lines(of: boxed as Any, at: "\(path).\(label?.dropFirst() ?? "")")
        }
    }

    /// One line for a list of scalars; otherwise a count line followed by each element's lines.
    private static func lines(ofList values: [Any], at path: String) -> [String] {
        let single = values.map { self.lines(of: $0, at: "") }.filter { $0.count == 1 && $0[0].hasPrefix(": ") }
        guard single.count < values.count else {
            return ["\(path): [\(single.map { $0[0].dropFirst(2) }.joined(separator: ", "))]"]
        }
        return ["\(path): \(values.count)"]
            + values.enumerated().flatMap { index, value in
                self.lines(of: value, at: "\(path)[\(self.name(of: value) ?? "\(index)")]")
            }
    }

    /// The name of an element that has one.
    private static func name(of value: Any) -> String? {
        Mirror(reflecting: value).children.first { $0.label == "name" }?.value as? String
    }
}
