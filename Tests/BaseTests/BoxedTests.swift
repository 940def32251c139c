import Base
import Testing

@Suite struct BoxedTests {
    private struct Holder: Equatable {
        @Boxed var numbers: [Int]?
    }

    @Test func a_change_of_one_copy_leaves_the_other_alone() {
        var one = Holder(numbers: [1])
        let other = one
        one.numbers?.append(2)
        one.numbers?.append(3)
        #expect(one.numbers == [1, 2, 3] && other.numbers == [1])
    }

    @Test func values_are_compared_and_not_their_boxes() {
        var holder = Holder()
        #expect(holder.numbers == nil && holder != Holder(numbers: []))
        holder.numbers = [1]
        #expect(holder == Holder(numbers: [1]) && holder != Holder(numbers: [2]))
        func clear(_ numbers: inout [Int]?) { numbers = nil }
        clear(&holder.numbers)
        #expect(holder == Holder())
    }
}
