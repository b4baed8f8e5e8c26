import Base
import HTTP

/// What `RequestDecoder` makes of the input of one connection.
package struct DecodedRequests: Equatable, Sendable {
    /// A complete request.
    package struct Request: Equatable, Sendable {
        package let head: RequestHead
        package var body: [UInt8] = []
    }

    package private(set) var requests: [Request] = []
    /// The request whose body has not ended.
    package private(set) var unfinished: Request?
    package private(set) var fault: RequestFault?

    /// Passes `input` to a decoder in pieces, each of which ends at one of the sorted `cuts`.
    /// Returns the result, and the most bytes that the decoder has left to its caller.
    package static func decode(
        _ input: [UInt8], cuts: [Int] = [], limits: RequestDecoder.Limits
    ) -> (result: DecodedRequests, bufferedMax: Int) {
        var (result, decoder) = (DecodedRequests(), RequestDecoder(limits))
        var (start, bufferedMax) = (0, 0)
        for end in cuts + [input.count] where result.fault == nil {
            // The copy lets a sanitizer see a read beyond the piece.
            start += result.feed(Array(input[start..<end]), to: &decoder)
            if result.fault == nil { bufferedMax = max(bufferedMax, end - start) }
        }
        return (result, bufferedMax)
    }

    private mutating func feed(_ bytes: [UInt8], to decoder: inout RequestDecoder) -> Int {
        var offset = 0
        bytes.withRawSpan { span in
            do throws(RequestFault) {
                while let event = try decoder.next(in: span, at: &offset) {
                    switch event {
                    case .head(let head): unfinished = Request(head: head)
                    case .body(let part): unfinished?.body += bytes[part]
                    case .end: if let request = unfinished.take() { requests.append(request) }
                    }
                }
            } catch {
                fault = error
            }
        }
        return offset
    }
}
