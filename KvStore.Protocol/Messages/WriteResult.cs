using System.Text.Json.Serialization;

namespace KvStore.Protocol.Messages;

/// <summary>
/// The result of one operation. If a single operation or an atomic batch fails, the reply is an <see cref="ErrorReply"/>, so here it is always
/// applied. In a batch over several partitions, each operation has its own <see cref="Error"/> and <see cref="Outcome"/>.
/// </summary>
public readonly record struct WriteResult
{
    public required Outcome Outcome { get; init; }

    public KvError Error { get; init; }

    /// <summary>With an error: whether the same operation may succeed later, unchanged.</summary>
    public bool Retryable { get; init; }

    /// <summary>The message, if there is an error. Otherwise empty or null.</summary>
    public string? Message { get; init; }

    /// <summary>With an error: the replicas that were needed and did not take part. Null if there are none.</summary>
    public IReadOnlyList<MissingNode>? Missing { get; init; }

    /// <summary>With an error: whether the batch, or its part in this partition, failed at this operation.</summary>
    public bool FailedHere { get; init; }

    /// <summary>The mode that the write asked for.</summary>
    public WriteMode Requested { get; init; }

    /// <summary>The mode that was reached. It only has a meaning if the operation was applied.</summary>
    public WriteMode Achieved { get; init; }

    /// <summary>
    /// The revision that this write gave the record. With <see cref="KvError.ConditionFailed"/> and <see cref="FailedHere"/>, the one that it found.
    /// </summary>
    public WireRevision Revision { get; init; }

    public ushort Partition { get; init; }

    /// <summary>The primary, which ordered the write.</summary>
    public ushort Primary { get; init; }

    /// <summary>The nodes that held the write durably when it was acknowledged.</summary>
    public NodeList AckedBy { get; init; }

    /// <summary>Whether the write was accepted without a reachable primary.</summary>
    public bool Detached { get; init; }

    /// <summary>Whether a delete found a record.</summary>
    public bool Existed { get; init; }

    /// <summary>The value after an add. Null for other operations.</summary>
    public long? Sum { get; init; }

    /// <summary>The value before the operation. Null if there was no record, or if <see cref="WriteOperation.ReturnsPrevious"/> was not set.</summary>
    public ReadOnlyMemory<byte>? Previous { get; init; }

    /// <summary><see cref="Previous"/> as text.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string? PreviousText => Previous is { } previous ? Utf8Text.OfValue(previous.Span) : null;

    /// <summary>Returns the outcome for people, with the revision or the error.</summary>
    public override string ToString() =>
        Error == KvError.None ? $"{Outcome.Name()} at {Revision} ({Achieved.Name()})" : $"{Outcome.Name()} ({Error.Name()}: {Message})";
}
