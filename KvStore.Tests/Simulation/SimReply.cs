using KvStore.Core.Node.Requests;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Tests.Simulation;

/// <summary>The reply to one request, when it comes; a second one is a bug.</summary>
internal sealed class SimReply : IReplySink
{
    public bool IsDone { get; private set; }

    public bool IsOpen { get; set; } = true;

    public FrameType Type { get; private set; }

    public byte[] Body { get; private set; } = [];

    public ErrorReply? Error => Type == FrameType.Error ? ErrorReply.Decode(Body) : null;

    public string? Value => Type == FrameType.GetReply && GetReply.DecodeSingle(Body) is { Found: true } found
        ? System.Text.Encoding.UTF8.GetString(found.Value.Span)
        : null;

    /// <summary>Bytes that the node keeps for the request.</summary>
    public int KeptBytes { get; private set; }

    /// <summary>From now on the node may keep no more for it.</summary>
    public bool IsFull { get; set; }

    public int CapacityBytes { get; set; } = int.MaxValue;

    public bool TryKeep(int bytes)
    {
        if (IsFull) return false;
        KeptBytes += bytes;
        return true;
    }

    public void Forget(int bytes) => KeptBytes -= bytes;

    public void Reply(ulong requestId, in Answer answer)
    {
        if (IsDone) throw new InvalidOperationException("a second reply to one request");
        IsDone = true;
        Type = answer.Type;
        Body = answer.Body.ToArray();
    }

    public WriteResult Written => WriteReply.DecodeSingle(Body);

    public override string ToString() => !IsDone ? "no reply" : Error is { } error ? $"{error.Code} {error.Outcome}: {error.Message}" : $"{Type}";
}
