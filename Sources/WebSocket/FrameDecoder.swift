import Base

/// Decodes a WebSocket client's binary frames into the byte stream that they carry. It works in
/// place and allocates nothing.
///
/// The buffer passed to `decode` holds the connection's unconsumed input. A single pass strips the
/// headers, unmasks the payload and moves it down to follow the plain (already decoded) bytes:
///
/// ```
///   before  | plain, left from last time | header payload header pay...
///   after   | plain ......................................| gap | raw
///             for the packet decoder                     start of a header or control frame
/// ```
///
/// Packets may therefore span frames, and a frame may hold many packets. The decoder never waits
/// for a complete data frame: it passes on whatever part has arrived.
///
/// The decoder is a 20-byte value stored in the connection's record. It leaves at most
/// `rawBytesMax` undecoded bytes in the buffer. The caller responds to pings and closes,
/// rate-limits them (`takeControlCount`) and handles all timing.
package struct FrameDecoder {
    /// The most bytes that `decode` leaves undecoded: a maximum-size control frame minus its last
    /// byte.
    package static let rawBytesMax = 6 + 125 - 1

    /// The positions of the plain and raw bytes in the buffer.
    package internal(set) var window = PlainWindow()
    /// The number of payload bytes of the current data frame that have yet to arrive.
    package internal(set) var remaining: UInt32 = 0
    /// The current frame's masking key, rotated so that its first byte in memory applies to the
    /// next payload byte.
    package internal(set) var mask: UInt32 = 0
    /// Ping and pong frames since the last `takeControlCount`, saturating.
    package internal(set) var controlCount: UInt16 = 0
    package internal(set) var phase: Phase = .betweenMessages

    /// The decoder's state in the frame stream.
    package enum Phase: UInt8 {
        /// The next data frame must begin a message.
        case betweenMessages
        /// The last data frame had no FIN, so the next one must be a continuation.
        case insideMessage
        /// A close frame or a protocol error was seen. Nothing more is decoded.
        case closed
    }

    package init() {}

    /// Bytes at the front of the buffer that are ready for the packet decoder.
    package var plainCount: Int { Int(window.plain) }

    /// Decodes as much of the connection's unconsumed input as possible.
    ///
    /// Call this repeatedly with the same buffer until it returns `.exhausted`. Then pass
    /// `plainCount` bytes to the packet decoder and call `settle`. The plain bytes at the front are
    /// valid after every event, including a fault.
    package mutating func decode(
        _ buffer: UnsafeMutableRawBufferPointer, _ limits: FrameLimits
    ) -> FrameEvent {
        guard let base = buffer.baseAddress, phase != .closed else { return .exhausted }
        invariant(
            window.rawStart <= buffer.count, "\(window) exceeds a \(buffer.count)-byte buffer")
        while true {
            if remaining > 0 { movePayload(base, end: buffer.count) }
            let read = window.rawStart
            let rest = UnsafeRawBufferPointer(start: base + read, count: buffer.count &- read)
            guard remaining == 0, let header = FrameHeader(rest) else { return .exhausted }
            if let code = fault(of: header, limits) { return fail(code) }
            if header.isControl {
                guard rest.count >= header.count &+ Int(header.payloadCount) else {
                    return .exhausted
                }
                if let event = takeControl(header, base) { return event }
                continue
            }
            window.grow(0, dropping: header.count)
            // The length was checked against a limit that is below 2^32.
            remaining = UInt32(truncatingIfNeeded: header.payloadCount)
            mask = header.mask
            phase = header.isFinal ? .betweenMessages : .insideMessage
        }
    }

    /// Records that the packet decoder consumed `consumed` plain bytes. Returns how many bytes the
    /// connection must drop from the front of its buffer. The rest is delivered again with later
    /// input.
    package mutating func settle(
        _ buffer: UnsafeMutableRawBufferPointer, consumed: Int
    ) -> Int {
        // After a close or a fault, everything after the plain bytes is discarded.
        if phase == .closed, consumed >= plainCount {
            window = PlainWindow()
            return buffer.count
        }
        return window.settle(buffer, consumed: consumed)
    }

    /// Ping and pong frames since the last call, for the caller's flood limit.
    package mutating func takeControlCount() -> Int {
        defer { controlCount = 0 }
        return Int(controlCount)
    }

    /// Unmasks the available payload of the current frame while moving it down to follow the plain
    /// bytes.
    package mutating func movePayload(_ base: UnsafeMutableRawPointer, end: Int) {
        let read = window.rawStart
        let count = min(Int(remaining), end &- read)
        Mask.apply(mask, from: base + read, to: base + Int(window.plain), count: count)
        mask = Mask.rotated(mask, by: count)
        window.grow(count, dropping: 0)
        remaining &-= UInt32(truncatingIfNeeded: count)
    }

    package mutating func fail(_ code: CloseCode) -> FrameEvent {
        phase = .closed
        return .fault(code)
    }

    /// Validates a header before any payload is read. Returns the close code if it is invalid.
    package func fault(of header: FrameHeader, _ limits: FrameLimits) -> CloseCode? {
        guard header.hasValidForm else { return .protocolError }
        switch header.opcode {
        case .binary:
            guard phase == .betweenMessages else { return .protocolError }
        case .continuation:
            guard phase == .insideMessage else { return .protocolError }
        case .close, .ping, .pong:
            return header.isFinal && header.payloadCount <= 125 ? nil : .protocolError
        case .text:
            return .unsupportedData
        }
        return header.payloadCount <= UInt64(limits.frameBytesMax) ? nil : .tooBig
    }

    /// Consumes a complete control frame. Returns nil if the caller need not react to it.
    package mutating func takeControl(
        _ header: FrameHeader, _ base: UnsafeMutableRawPointer
    ) -> FrameEvent? {
        let start = window.rawStart + header.count
        let count = Int(header.payloadCount)
        Mask.apply(header.mask, from: base + start, to: base + start, count: count)
        window.grow(0, dropping: header.count + count)
        if header.opcode != .close, controlCount < .max { controlCount += 1 }
        switch header.opcode {
        case .ping:
            return .ping(ByteRange(offset: start, count: count))
        case .close:
            phase = .closed
            return closeEvent(UnsafeRawBufferPointer(start: base + start, count: count))
        case .pong, .text, .binary, .continuation:
            return nil
        }
    }

    private func closeEvent(_ payload: UnsafeRawBufferPointer) -> FrameEvent {
        guard payload.count > 0 else { return .close(.noStatus) }
        guard payload.count >= 2 else { return .fault(.protocolError) }
        let code = CloseCode(rawValue: UInt16(payload[0]) << 8 | UInt16(payload[1]))
        guard code.maySend else { return .fault(.protocolError) }
        let reason = payload[2...]
        guard String(validating: reason, as: UTF8.self) != nil else {
            return .fault(.invalidPayload)
        }
        return .close(code)
    }
}

/// The event at which a call to `FrameDecoder.decode` stopped.
package enum FrameEvent: Equatable, Sendable {
    /// Nothing more to decode until more bytes arrive.
    case exhausted
    /// A ping. The caller must send a pong with these bytes (now unmasked) before it continues
    /// decoding.
    case ping(ByteRange)
    /// The client sent a close frame. The caller must echo its code (an empty close frame for
    /// `.noStatus`) and close the connection.
    case close(CloseCode)
    /// The client violated the protocol. The caller must send a close frame with this code and
    /// close the connection.
    case fault(CloseCode)
}

/// The limits on a WebSocket client's frames.
package struct FrameLimits: Sendable {
    /// The maximum payload size of one data frame, which must be below 2^32. It must allow the
    /// largest packet. It does not bound memory, because frames are never buffered whole.
    package var frameBytesMax: UInt32

    package init(frameBytesMax: UInt32 = 256 << 20 + 5) {
        self.frameBytesMax = frameBytesMax
    }
}
