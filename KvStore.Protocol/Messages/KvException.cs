using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>A request failed. For a write, <see cref="Outcome"/> says whether it may have taken effect.</summary>
public sealed class KvException : Exception
{
    public KvException(KvError code, string message, Outcome outcome = Outcome.None)
        : base(message is null ? null : SecretMask.Hide(message))
    {
        Code = code;
        Outcome = outcome;
        Retryable = code.IsRetryable();
    }

    /// <summary>Wraps a server's error reply.</summary>
    /// <param name="outcome">The outcome of the whole request. One attempt with an unknown outcome makes it unknown, whatever the last reply says.</param>
    internal KvException(ErrorReply reply, Outcome outcome)
        : this(reply.Code, reply.Message, outcome)
    {
        Retryable = reply.Retryable;
        Advice = reply.Advice;
        Missing = reply.Missing;
        CurrentRevision = reply.CurrentRevision;
        Partition = reply.Partition;
        Operation = reply.Operation;
    }

    public KvError Code { get; }

    /// <summary><see cref="Messages.Outcome.None"/> unless the request was a write.</summary>
    public Outcome Outcome { get; }

    /// <summary>Whether the same request may succeed later, unchanged. Check <see cref="Outcome"/> before you repeat a write.</summary>
    public bool Retryable { get; init; }

    /// <summary>What to do about the error. May be empty.</summary>
    public string Advice { get; init; } = "";

    /// <summary>Whether the server at the address does not have the cluster key.</summary>
    public bool HasOtherKey { get; init; }

    /// <summary>Whether the server has accepted the connection, and closed it within the handshake.</summary>
    internal bool WasClosedEarly { get; init; }

    /// <summary>Whether the server has sent a byte before that close, which shows that a node is there.</summary>
    internal bool IsNodeBusy { get; init; }

    /// <summary>The replicas that were needed and did not take part.</summary>
    public IReadOnlyList<MissingNode> Missing { get; init; } = [];

    /// <summary>With <see cref="KvError.ConditionFailed"/>, the record's current revision.</summary>
    public WireRevision? CurrentRevision { get; init; }

    /// <summary>The partition in which the request failed, if the server named one.</summary>
    public ushort? Partition { get; init; }

    /// <summary>The index of the operation or key at which the request failed. Null if it did not fail at a single one.</summary>
    public ushort? Operation { get; init; }

    /// <summary>Returns a copy with another outcome.</summary>
    internal KvException As(Outcome outcome) =>
        new(Code, Message, outcome) { Retryable = Retryable, Advice = Advice, Missing = Missing, Partition = Partition, HasOtherKey = HasOtherKey };

    /// <summary>
    /// Whether the <see cref="Operation"/> would have broken a lock. That is no failed condition, because programs
    /// repeat those.
    /// </summary>
    internal bool IsLockHeld => Code == KvError.InvalidRequest && Advice == ErrorReply.HeldLockAdvice;
}
