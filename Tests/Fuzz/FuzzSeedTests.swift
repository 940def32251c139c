#if !APUS_FUZZ
import Testing

@Suite struct FuzzSeedTests {
    @Test("every seed is valid, so that fuzzing starts inside the parser", arguments: FuzzTarget.all)
    func seedsAreAccepted(target: FuzzTarget) throws {
        let seeds = try target.seeds()
        #expect(!seeds.isEmpty)
        #expect(seeds.indices.filter { !target.parse(seeds[$0]) } == [])
    }
}
#endif
