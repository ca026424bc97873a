using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// A replica that was needed and did not take part. The reason is one lower-case word: <c>down</c>, <c>no_answer</c>, <c>disk_full</c>, <c>fenced</c> ...
/// </summary>
public readonly record struct MissingNode(ushort Node, string Reason)
{
    private const int Most = 1000;

    internal static void WriteList(ref WireWriter writer, IReadOnlyList<MissingNode> list) => writer.List(list, WriteOne);

    private static void WriteOne(ref WireWriter element, MissingNode missing)
    {
        element.UInt16(missing.Node);
        element.String(ErrorReply.Clip(missing.Reason));
    }

    internal static MissingNode[] ReadList(ref WireReader reader) =>
        reader.ReadList(static (ref WireReader element) => new MissingNode(element.ReadUInt16(), element.ReadString()), Most);
}

/// <summary>
/// Why a request failed, and for a write what is known of its effect.
/// <code>
/// u16 code, u8 outcome, u8 flags (1 retryable, 2 a partition is named, 4 a current revision is given, 8 an operation is named)
/// u16 partition, u16 leader (0 unknown), u16 operation, revision current, string message, string advice
/// list of missing nodes, each: u16 node, string reason
/// </code>
/// </summary>
internal sealed record ErrorReply
{
    /// <summary>The advice for a write that would break a held lock.</summary>
    internal const string HeldLockAdvice = "'kvctl lock KEY --evict' ends it safely, when its holder stops or its TTL "
        + "is over. If the holder is gone for good, 'kvctl leases KEY --revoke --force' ends it at once";

    private const int MaxTextChars = 1000;

    public required KvError Code { get; init; }

    /// <summary>One sentence for display, without secrets.</summary>
    public required string Message { get; init; }

    /// <summary>What to do about it. May be empty.</summary>
    public string Advice { get; init; } = "";

    /// <summary><see cref="Outcome.None"/> unless the request was a write.</summary>
    public Outcome Outcome { get; init; }

    /// <summary>Whether the same request may succeed later, unchanged.</summary>
    public bool Retryable { get; init; }

    public ushort? Partition { get; init; }

    /// <summary>The primary, as far as the answering node knows. 0 = unknown.</summary>
    public ushort Leader { get; init; }

    /// <summary>Whether a primary has refused a write for overload. Only then does that error name a leader.</summary>
    internal bool IsPrimaryOverloaded => Code == KvError.Overloaded && Outcome == Outcome.NotApplied && Leader > 0;

    /// <summary>The operation or key at which the request failed, counted from 0. Null if it is not a single one.</summary>
    public ushort? Operation { get; init; }

    /// <summary>With <see cref="KvError.ConditionFailed"/>, the record's revision. <see cref="WireRevision.None"/> = there is no record.</summary>
    public WireRevision? CurrentRevision { get; init; }

    public IReadOnlyList<MissingNode> Missing { get; init; } = [];

    /// <summary>An error after which the request has no effect and never will.</summary>
    public static ErrorReply Refusal(KvError code, string message, bool isWrite) => new()
    {
        Code = code,
        Message = message,
        Advice = code.Advice(),
        Outcome = isWrite ? Outcome.NotApplied : Outcome.None,
        Retryable = code.IsRetryable(),
    };

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16((ushort)Code);
        writer.UInt8((byte)Outcome);
        writer.UInt8((byte)((Retryable ? 1 : 0) | (Partition is null ? 0 : 2) | (CurrentRevision is null ? 0 : 4) | (Operation is null ? 0 : 8)));
        writer.UInt16(Partition ?? 0);
        writer.UInt16(Leader);
        writer.UInt16(Operation ?? 0);
        (CurrentRevision ?? WireRevision.None).Write(ref writer);
        writer.String(Clip(Message));
        writer.String(Clip(Advice));
        MissingNode.WriteList(ref writer, Missing);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static ErrorReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var code = (KvError)reader.ReadUInt16();
        var outcome = reader.ReadOutcome();
        var flags = reader.ReadUInt8();
        var partition = reader.ReadUInt16();
        var leader = reader.ReadUInt16();
        var operation = reader.ReadUInt16();
        var revision = WireRevision.Read(ref reader);
        var message = reader.ReadString();
        var advice = reader.ReadString();
        return new ErrorReply
        {
            Code = code,
            Outcome = outcome,
            Retryable = (flags & 1) != 0,
            Partition = (flags & 2) != 0 ? partition : null,
            CurrentRevision = (flags & 4) != 0 ? revision : null,
            Operation = (flags & 8) != 0 ? operation : null,
            Leader = leader,
            Message = message,
            Advice = advice,
            Missing = MissingNode.ReadList(ref reader),
        };
    }

    // It must be possible to send an error with any text.
    internal static string Clip(string text)
    {
        if (text.Length <= MaxTextChars) return text;
        return text[..(char.IsHighSurrogate(text[MaxTextChars - 1]) ? MaxTextChars - 1 : MaxTextChars)];
    }
}
