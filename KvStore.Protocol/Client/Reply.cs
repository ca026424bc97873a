using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>How one attempt of a request ended: a value, a server's error, or a failure found by the client itself.</summary>
internal readonly struct Reply<T>
{
    public bool Ok { get; private init; }

    public T Value { get; private init; }

    /// <summary>The server's error reply, if there is one.</summary>
    public ErrorReply? Error { get; private init; }

    /// <summary>The client's own error, if there is no reply.</summary>
    public KvError Failure { get; private init; }

    public string Message { get; private init; }

    /// <summary>Whether a byte of the request may have left this process.</summary>
    public bool Sent { get; private init; }

    /// <summary>Why there was no connection, if that is the failure.</summary>
    public KvException? DialFailure { get; init; }

    public static Reply<T> From(T value) => new() { Ok = true, Value = value, Sent = true, Message = "" };

    public static Reply<T> Refused(ErrorReply error) => new() { Error = error, Sent = true, Value = default!, Message = "" };

    public static Reply<T> Failed(KvError failure, string message, bool sent) =>
        new() { Failure = failure, Message = message, Sent = sent, Value = default! };
}
