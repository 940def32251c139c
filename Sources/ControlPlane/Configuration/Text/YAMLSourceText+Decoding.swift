import Base

extension YAMLSourceText {
    /// The text of a file in UTF-8, UTF-16 or UTF-32, without a byte order mark.
    static func decoded(_ bytes: [UInt8]) throws(Problem) -> String {
        guard let bytes = TextFileNormalizer.convertedToUTF8(of: bytes) else {
            throw Problem(
                message: "is not valid UTF-16; save the file as UTF-8",
                location: SourceLocation(line: 1, column: 1)
            )
        }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw Problem(
                message: "is not UTF-8 text; save the file as UTF-8",
                location: firstInvalidUTF8(in: bytes)
            )
        }
        return text
    }

    /// Decodes a YAML or JSON file into text that libyaml accepts.
    static func decodeForYAMLParser(_ bytes: [UInt8]) throws(Problem) -> String {
        let decoded = try decoded(bytes)
        let text = JSONToYAMLPreprocessor.convertToYAML(decoded) ?? decoded
        if let problem = forbiddenCharacter(in: text) { throw problem }
        return text
    }
}
