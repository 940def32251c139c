import Glibc
import Testing

/// Synthesized keys follow the property names, so a rename would silently change a stored or transmitted format.
@Suite("Coding keys")
struct CodingKeysTests {
    /// The protocols that make the compiler synthesize keys; `JSONFieldCodable` provides its own implementation.
    private static let protocols = ["Codable", "Decodable", "Encodable", "KubernetesObject", "GatewayAPIStatus"]

    @Test("every Codable struct or class declares CodingKeys or implements its coding")
    func keysAreExplicit() {
        for file in SourceTree.repository.sources {
            guard Self.protocols.contains(where: { strstr(file.text, $0) != nil }) else { continue }
            let types = typesWithSynthesizedKeys(in: file.swift)
            #expect(types == [], "\(file.path)")
        }
    }

    @Test("the scanner handles nesting, extensions, generic constraints and partial implementations")
    func scannerFindsSynthesizedKeys() {
        let source = """
            struct Outer: Codable { struct Inner: Codable { enum CodingKeys: CodingKey {} } }
            extension Extended: Encodable {}
            struct Generic<Value: Codable>: Sendable {}
            struct Manual: Decodable { init(from decoder: any Decoder) {} }
            final class Partial: Codable { func encode(to encoder: any Encoder) {} }
            """
        let types = typesWithSynthesizedKeys(in: SwiftText(source))
        #expect(types == ["Outer", "Extended", "Partial"])
    }

    /// The keys or the coding methods must be in the declaration that states the conformance.
    private func typesWithSynthesizedKeys(in source: SwiftText) -> [String] {
        let tokens: [String] = Token.tokens(of: source.code).map { $0.text }
        let keywords: Set<String> = ["struct", "class", "extension"]
        var types: [String] = []
        for index in tokens.indices where keywords.contains(tokens[index]) {
            guard let brace = tokens[index...].firstIndex(of: "{") else { break }
            let header = outermost(tokens[index..<brace], opening: "<", closing: ">").prefix(while: { $0 != "where" })
            let conformances: [String] = header.dropFirst(2).filter { Self.protocols.contains($0) }
            if conformances.isEmpty { continue }
            let members = outermost(tokens[(brace + 1)...], opening: "{", closing: "}")
            let hasDecoding = conformances == ["Encodable"] || members.contains("Decoder")
            let hasEncoding = conformances == ["Decodable"] || members.contains("Encoder")
            if members.contains("CodingKeys") || (hasDecoding && hasEncoding) { continue }
            types.append(tokens[index + 1])
        }
        return types
    }

    /// The tokens outside nested brackets, up to the first unmatched closing bracket.
    private func outermost(_ tokens: ArraySlice<String>, opening: String, closing: String) -> [String] {
        var result: [String] = []
        var depth = 0
        for token in tokens {
            if token == opening { depth += 1 }
            if token == closing { depth -= 1 }
            if depth < 0 { break }
            if depth == 0 { result.append(token) }
        }
        return result
    }
}
