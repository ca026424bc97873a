using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client;

/// <summary>A node of release 0.1 takes a write of a later feature level for malformed. The caller gets the refusal of a newer node instead.</summary>
internal static class FeatureLevelRefusal
{
    /// <summary>Returns null if the feature level is not why the request was refused.</summary>
    /// <param name="level">An upper bound of the cluster's feature level.</param>
    public static ErrorReply? Of<TBody>(in TBody body, byte level)
        where TBody : struct, IRequestBody
    {
        if (body.Type != FrameType.Write || level >= FeatureLevel.Coordination) return null;
        using var encoded = new FrameBuffer();
        body.Encode(encoded);
        try
        {
            var write = WriteRequestView.Decode(encoded.Written);
            return (write.Check() ?? write.CheckLevel(level)) is { } fault ? ErrorReply.Refusal(fault.Code, fault.Message, isWrite: true) : null;
        }
        catch (WireException)
        {
            return null;
        }
    }
}
