extension [UInt8] {
    /// Appends a string in one copy; `+= text.utf8` goes through the generic code for sequences.
    package mutating func append(utf8 text: String) {
        var text: String = text
        text.withUTF8 { self.append(contentsOf: $0) }
    }
}
