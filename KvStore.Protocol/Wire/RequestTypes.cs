using KvStore.Protocol.Messages;
using static KvStore.Protocol.Wire.RequestEffect;
using static KvStore.Protocol.Wire.RequestServer;

namespace KvStore.Protocol.Wire;

/// <summary>Whether a request may have an effect, and so when a node may resend it after a lost reply.</summary>
internal enum RequestEffect : byte
{
    /// <summary>The request may always be resent.</summary>
    None,

    /// <summary>A node may resend the request. Its errors carry an outcome.</summary>
    Administration,

    /// <summary>A node may resend the request only if it has an idempotency id. Its errors carry an outcome.</summary>
    Write,
}

/// <summary>The component that answers a request. All but the coordinator also work while no node runs.</summary>
internal enum RequestServer : byte
{
    Coordinator,
    Host,
    Membership,
}

/// <summary>The rules of one type of request.</summary>
/// <param name="Role">The role whose rights a token needs. Null if the host refuses it from every token.</param>
/// <param name="HasLargeReply">Whether the reply may be large, and so take the bulk lane between nodes.</param>
internal sealed record RequestType(
    FrameType Type, RequestEffect Effect, RequestServer Server, AccessRole? Role = null, bool HasLargeReply = false);

/// <summary>The table of all types of requests, which clients, listeners and nodes share.</summary>
internal static class RequestTypes
{
    private static readonly RequestType?[] s_rows = Index(
        new(FrameType.Get, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.Scan, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.Changes, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.History, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.Leases, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.KeyHistory, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.Sizes, None, Coordinator, AccessRole.Read, HasLargeReply: true),
        new(FrameType.Activity, None, Coordinator, AccessRole.Monitor, HasLargeReply: true),
        new(FrameType.ServiceReport, None, Coordinator, AccessRole.Read),
        new(FrameType.Services, None, Coordinator, AccessRole.Monitor, HasLargeReply: true),
        new(FrameType.PurgeHistory, Administration, Coordinator),
        new(FrameType.Write, Write, Coordinator, AccessRole.Write),
        new(FrameType.ReadIndexes, None, Coordinator),
        new(FrameType.EtcdRead, None, Coordinator, HasLargeReply: true),
        new(FrameType.EtcdWrite, Write, Coordinator, HasLargeReply: true),
        new(FrameType.Export, None, Coordinator, AccessRole.Backup, HasLargeReply: true),
        new(FrameType.Cut, None, Coordinator, AccessRole.Backup),
        new(FrameType.Conflicts, None, Coordinator, HasLargeReply: true),
        new(FrameType.EndConflict, Administration, Coordinator),
        new(FrameType.Topology, None, Coordinator, AccessRole.Monitor),
        new(FrameType.Explain, None, Coordinator, AccessRole.Read),
        new(FrameType.Times, None, Coordinator, AccessRole.Read),
        new(FrameType.Repair, None, Coordinator),
        new(FrameType.Floors, None, Coordinator),
        new(FrameType.Drain, Administration, Coordinator),
        new(FrameType.ChangeTopology, Administration, Coordinator),
        new(FrameType.Status, None, Host, AccessRole.Monitor),
        new(FrameType.CaCertificates, None, Host, AccessRole.Monitor),
        new(FrameType.Tokens, None, Host, AccessRole.Backup),
        new(FrameType.Secret, None, Membership),
        new(FrameType.Invite, None, Membership),
        new(FrameType.Init, Administration, Membership),
        new(FrameType.Join, Administration, Membership),
        new(FrameType.Recover, Administration, Membership),
        new(FrameType.ChangeKey, Administration, Membership),
        new(FrameType.Accept, Administration, Membership));

    /// <summary>Returns null if the frame is no request of this protocol.</summary>
    public static RequestType? Find(FrameType type) => s_rows[(byte)type];

    /// <summary>Returns null if the frame is no reply to a request.</summary>
    public static RequestType? AnsweredBy(FrameType reply) => Find(reply - 1);

    private static RequestType?[] Index(params ReadOnlySpan<RequestType> rows)
    {
        var index = new RequestType?[byte.MaxValue + 1];
        foreach (var row in rows) index[(byte)row.Type] = row;
        return index;
    }
}
