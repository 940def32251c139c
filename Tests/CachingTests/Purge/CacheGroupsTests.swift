import Caching
import Testing

@Suite struct CacheGroupsTests {
    @Test func parsesListsOfStrings() {
        #expect(CacheGroups.parse("") == [])
        #expect(CacheGroups.parse(#" "a","B c" , "d,\"\\";x=1; y="p,q";z, "e" "#) == ["a", "B c", #"d,"\"#, "e"])
    }

    @Test(arguments: ["a", #""a"#, #""a","#, #","a""#, #""a" "b""#, #""a";"b""#, #""\n""#, #""é""#, #"("a")"#])
    func rejectsMalformedValues(value: String) {
        #expect(CacheGroups.parse(value) == nil)
    }

    @Test(arguments: [1024, 1025]) func enforcesLimits(size: Int) {
        let many = CacheGroups.parse(repeatElement(#""a""#, count: size).joined(separator: ","))
        let long = CacheGroups.parse("\"\(String(repeating: "a", count: size))\"")
        #expect([many != nil, long != nil] == [size == 1024, size == 1024])
    }
}
