using System.CommandLine;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Live;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`top`: shows the activity of the nodes, of the clients or of the keys, refreshed every second.</summary>
internal sealed class TopCommand : CtlCommand
{
    /// <summary>The first rates need some time between two samples.</summary>
    private static readonly TimeSpan s_firstInterval = TimeSpan.FromMilliseconds(300);

    private readonly Option<string?> _by = Symbols.Word<string?>(
        "--by", "WHAT", "node (default), token for the busiest clients, or key for the busiest keys", "node, token or key",
        (string word, out string? by) => (by = word) is "node" or "token" or "key", otherwise: null);

    public TopCommand() : base("top", "show live request rates per node, token or key", "kvctl top --by key")
    {
        _by.CompletionSources.Add("node", "token", "key");
        Options.Add(_by);
    }

    public override string Details =>
        "The rates of tokens and keys are estimates from a sample of the last 5 s. "
        + "A token that is limited to prefixes sees its own requests and errors, and other clients' requests under "
        + "those prefixes. A token with the role monitor sees no keys.";

    public override Task<int> RunAsync(ParseResult parse, CtlContext context) =>
        parse.GetValue(_by) is null or "node" ? ShowNodesAsync(context) : ShowActivityAsync(context, byKey: parse.GetValue(_by) == "key");

    private static async Task<int> ShowActivityAsync(CtlContext context, bool byKey)
    {
        await using var client = await context.ConnectToAllAsync();
        var view = new LiveView<ActivityReply>(context, now => ActivityDocument.Json(now, Names()), (now, _) => ActivityDocument.Text(now, Names(), byKey));
        return await view.RunAsync(end => client.AskAsync(Target.AnyNode, new OtherRequest(FrameType.Activity), ActivityReply.Decode, default, end).AsTask());

        NodeNames Names() => new(client.KnownTopology!);
    }

    private static async Task<int> ShowNodesAsync(CtlContext context)
    {
        await using var survey = new LiveSurvey(context);
        var last = await survey.AskAsync(context.Interrupted);
        await Task.Delay(s_firstInterval, context.Streams.Time, context.Interrupted);
        var view = new LiveView<ClusterHealth>(context, now => TopDocument.Json(Before(now), now), (now, color) => TopDocument.Text(Before(now), now, color));
        return await view.RunAsync(survey.AskAsync);

        ClusterHealth Before(ClusterHealth now)
        {
            (var before, last) = (last, now);
            return before;
        }
    }
}
