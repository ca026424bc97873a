using KvStore.Core.Node.Requests;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Hosting;

/// <summary>Logs who asks for an administrative change. The nodes that apply it do not know its author.</summary>
internal static class AdministrationLog
{
    public static void Write(ILogger log, in RequestFrame request)
    {
        try
        {
            // These are not warnings, because the log shows equal warnings only once a minute.
            if (ActionOf(request.Type, request.Body) is { } action)
                log.LogInformation("{Author} asks to {Action}", request.Context.Author ?? Author.Unknown, action);
        }
        catch (WireException)
        {
            // The request is refused.
        }
    }

    private static string? ActionOf(FrameType type, ReadOnlySpan<byte> body) => type switch
    {
        FrameType.ChangeTopology => ChangeRequest.Decode(body) is { IsPlan: false } change ? ActionOf(change) : null,
        FrameType.PurgeHistory => $"purge the history of '{EscapedText.Shortened(KeyText.Display(body))}'",
        FrameType.Init => "bootstrap a cluster",
        FrameType.Join => "join a cluster",
        FrameType.Invite => InviteRequest.Decode(body).Replaced is { Length: > 0 } old
            ? $"replace {Text(old)}"
            : "invite a node",
        FrameType.Recover => RecoverRequest.Decode(body) is { IsPlan: false } recovery
            ? $"force a recovery without {Text(string.Join(", ", recovery.Lost))}"
            : null,
        FrameType.ChangeKey => ChangeKeyRequest.Decode(body).EndsOlder
            ? "retire the old cluster key"
            : "rotate the cluster key",
        _ => null,
    };

    private static string? ActionOf(ChangeRequest change) => change switch
    {
        ChangeRequest.Admit admit => $"create or change the token {NameOf(admit.Token.Name)}",
        ChangeRequest.KeepSpent => "take over the revocations of a snapshot",
        ChangeRequest.UpdateToken update => $"change the rights of the token {NameOf(update.Seen.Name)}",
        ChangeRequest.Revoke revoke => $"revoke the token {NameOf(revoke.Token)}",
        ChangeRequest.EnableHistory enable => $"enable or change the history of {KeysOf(enable.Prefix)}",
        ChangeRequest.DisableHistory disable => $"disable the history of {KeysOf(disable.Prefix)}",
        ChangeRequest.MarkRestore mark => mark.IsRunning ? "begin a restore" : "finish the restore",
        ChangeRequest.Leave leave => $"remove {Text(leave.Node)}",
        ChangeRequest.Rebalance => "rebalance the replicas",
        ChangeRequest.Rearrange => "change the zones or teams, and rebalance the replicas",
        ChangeRequest.Rebuild => "rebuild the replicas of the nodes that are down",
        ChangeRequest.Cancel cancel => $"cancel operation {cancel.Operation}",
        ChangeRequest.Pause => "pause the moves of replicas",
        ChangeRequest.Resume => "resume the moves of replicas",
        ChangeRequest.Forget forget => $"forget the removed node {forget.Node}",
        ChangeRequest.FinalizeUpgrade => "finalize the upgrade",
        _ => null,
    };

    private static string KeysOf(ReadOnlyMemory<byte> prefix) =>
        prefix.IsEmpty ? "all keys" : $"'{KeyText.Display(prefix.Span)}'";

    private static string NameOf(string token) =>
        AccessToken.FaultOfName(token) is null ? token : "with an invalid name";

    private static string Text(string name) => KeyText.Display(System.Text.Encoding.UTF8.GetBytes(name));
}
