extension String {
    /// Whether the UTF-8 bytes of another string occur in this one.
    package func containsBytes(of other: String) -> Bool {
        var (text, part): (String, String) = (self, other)
        return text.withUTF8 { text in
            part.withUTF8 { part in
                guard let first = part.first else { return true }
                return text.indices.contains { text[$0] == first && text[$0...].starts(with: part) }
            }
        }
    }

    /// Whether the string has only ASCII letters, digits and the given ASCII characters.
    package func isAlphanumeric(except others: String) -> Bool {
        self.utf8.allSatisfy {
            ($0 | 0x20) &- UInt8(ascii: "a") < 26 || $0 &- UInt8(ascii: "0") < 10 || others.utf8.contains($0)
        }
    }
}
