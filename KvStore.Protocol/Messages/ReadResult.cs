using System.Text;
using System.Text.Json.Serialization;
using KvStore.Protocol.Client;

namespace KvStore.Protocol.Messages;

/// <summary>The result of reading one key.</summary>
public readonly record struct ReadResult
{
    /// <summary>The value, or the message of the error in UTF-8.</summary>
    private readonly ReadOnlyMemory<byte> _bytes;

    /// <summary>Why the key could not be read. Only <see cref="KvClient.GetManyAsync"/> returns results with an error.</summary>
    public KvError Error { get; init; }

    /// <summary>With an error: whether the same request may succeed later, unchanged.</summary>
    public bool Retryable { get; init; }

    /// <summary>Whether the key has a live record.</summary>
    /// <exception cref="KvException">The read failed in <see cref="KvClient.GetManyAsync"/>, so the key may exist. See <see cref="Error"/>.</exception>
    public required bool Found { get => ThrowsError ? throw Failure : field; init; }

    /// <summary>The value, if the record was found. Otherwise empty. In a frame, it carries the message of an error.</summary>
    /// <exception cref="KvException">As for <see cref="Found"/>.</exception>
    public ReadOnlyMemory<byte> Value { get => ThrowsError ? throw Failure : _bytes; init => _bytes = value; }

    /// <summary>The value as text. Null if the key has no record.</summary>
    /// <exception cref="FormatException">It is not UTF-8.</exception>
    [JsonIgnore]
    public string? ValueText => Found ? Utf8Text.OfValue(Value.Span) : null;

    /// <summary>The revision of the record. For an absent key, that of its tombstone, or none.</summary>
    public WireRevision Revision { get; init; }

    /// <summary>When the record expires, in milliseconds since the Unix epoch. Null = never.</summary>
    public ulong? ExpiresAtMs { get; init; }

    /// <summary>The id of the lease to which the record is attached. 0 = none.</summary>
    public ulong Lease { get; init; }

    /// <summary>The consistency of this read. A local read is <see cref="ReadConsistency.Nearest"/> if the primary was unreachable.</summary>
    public ReadConsistency Achieved { get; init; }

    /// <summary>The id of the node that answered.</summary>
    public ushort ServedBy { get; init; }

    public ushort Partition { get; init; }

    /// <summary>Whether the answering replica considered itself the primary.</summary>
    public bool FromPrimary { get; init; }

    /// <summary>Whether the answering replica was cut off from the primary.</summary>
    public bool Detached { get; init; }

    /// <summary>The staleness bound of the result, in milliseconds. Null = there is no bound.</summary>
    public ulong? StalenessMs { get; init; }

    /// <summary>The size of the value, if the get has asked for sizes only. 0 = <see cref="Value"/> is complete.</summary>
    [JsonIgnore]
    internal uint OmittedBytes { get; init; }

    /// <summary>The message, if there is an error.</summary>
    public string ErrorMessage => Error == KvError.None ? "" : Encoding.UTF8.GetString(_bytes.Span);

    /// <summary>Set by the client for an error that it hands to its caller.</summary>
    internal bool ThrowsError { get; init; }

    internal KvException Failure => new(Error, ErrorMessage) { Retryable = Retryable };

    /// <summary>Returns the value for people, on one line. Programs use <see cref="ValueText"/>.</summary>
    public override string ToString() => Error != KvError.None ? $"({Error.Name()}: {ErrorMessage})" : Found ? Utf8Text.Display(_bytes.Span) : "(not found)";

    internal static ReadResult Failed(KvException failure) =>
        new() { Found = false, Error = failure.Code, Retryable = failure.Retryable, Value = Encoding.UTF8.GetBytes(failure.Message) };
}
