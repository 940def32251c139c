import Base

extension YAMLSourceText {
    /// Decodes a YAML or JSON file into text that libyaml accepts.
    static func decodeForYAMLParser(_ bytes: [UInt8]) throws(Problem) -> String {
        guard let decoded = TextFile.decode(bytes) else {
            throw Problem(message: TextFile.encodingError, location: firstInvalidUTF8(in: bytes))
        }
        let text = JSONToYAMLPreprocessor.convertToYAML(decoded) ?? decoded
        if let problem = forbiddenCharacter(in: text) { throw problem }
        return text
    }
}
