/// The fields that a loop needs for each dropped message and each closed connection. It reads them
/// without the reflection of `fields`, because a client can cause a flood of both.
extension Event {
    /// The field `topic`.
    package var topic: String? {
        switch self {
        case .disconnect(.invalidTopic(let topic)), .disconnect(.malformedTopic(let topic)),
            .disconnect(.noPubPermission(let topic, _, _)),
            .access(.pubActionDisallow(let topic, _, _, _)), .publish(.discard(_, let topic, _)),
            .publish(.willDisted(let topic, _, _)), .publish(.willDistError(let topic, _, _)),
            .publish(.qos0DistError(let topic, _, _)), .publish(.qos1DistError(let topic, _, _)),
            .publish(.qos2DistError(let topic, _, _)), .publish(.pubAcked(_, let topic, _)),
            .publish(.pubAckDropped(_, let topic)), .publish(.pubReced(_, let topic, _)),
            .publish(.pubRecDropped(_, let topic)), .retain(.msgRetained(let topic, _, _, _)),
            .retain(.retainMsgCleared(let topic, _)), .retain(.msgRetainedError(let topic, _, _)),
            .push(.qos0Pushed(let topic, _, _)), .push(.qos0Dropped(let topic, _, _, _)),
            .push(.qos1Pushed(_, _, let topic, _, _)), .push(.qos1Dropped(let topic, _, _, _)),
            .push(.qos2Pushed(_, _, let topic, _, _)), .push(.qos2Dropped(let topic, _, _, _)),
            .dist(.disted(let topic, _, _)), .dist(.distError(let topic, _, _)),
            .dist(.persistentFanoutThrottled(let topic, _)),
            .dist(.persistentFanoutBytesThrottled(let topic, _)),
            .dist(.groupFanoutThrottled(let topic, _)), .session(.messageDropped(let topic, _, _)),
            .session(.retainedDropped(let topic, _)), .node(.staleServed(let topic)):
            topic
        case .channel, .connection, .disconnect, .packet, .publish, .retain, .push, .access, .dist,
            .session, .node:
            nil
        }
    }

    /// The first field that is a text. It explains a closed connection that has no cause.
    package var firstText: String? {
        switch self {
        case .channel(.authError(let text)), .channel(.channelError(let text)),
            .channel(.protocolError(let text)), .disconnect(.badPacket(let text)),
            .disconnect(.serverBusy(let text)), .disconnect(.resourceThrottled(let text)),
            .disconnect(.clientChannelError(let text)), .disconnect(.reAuthFailed(let text)),
            .disconnect(.protocolViolation(let text)):
            return text
        case .disconnect(.byClient): return nil
        case .channel, .connection, .disconnect, .packet, .publish, .retain, .push, .access, .dist,
            .session, .node:
            // These have a `standardCause`, or close no connection.
            for case (_, .text(let text)) in fields { return text }
            return nil
        }
    }
}
