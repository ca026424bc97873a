using System.CommandLine;
using System.Net.NetworkInformation;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Framework.Input;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster recover`: forces a recovery from the surviving replicas.</summary>
internal sealed class ClusterRecoverCommand : CtlCommand
{
    /// <summary>The timeout is long because quarantined nodes have to read their WALs.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);

    private readonly Option<string[]> _lost = Symbols.Repeated("--lost", "NODE", "a member whose data is permanently lost; it must be shut down");
    private readonly Option<bool> _plan = Symbols.Flag("--plan", "dry run: show which replica each partition would recover from, and change nothing");
    private readonly Option<bool> _yes = Symbols.Flag("--yes", "skip the confirmation prompt; required when standard input is not a terminal");

    public ClusterRecoverCommand()
        : base("recover", "force recovery after a permanent loss of quorum", "sudo kvctl cluster recover --lost host2 --lost host3 --plan")
    {
        AddOptions(_lost, _plan, _yes);
        Exclusive(_plan, _yes);
    }

    public override string Details =>
        "Each partition that has lost its quorum restarts from its most recent surviving replica. Writes that only the lost replicas had are lost, "
        + "even if they were acknowledged. Run it with --plan first.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new RecoverRequest { IsPlan = parse.GetValue(_plan), Lost = parse.GetValue(_lost) ?? [] };
        if (parse.GetValue(_yes)) RequireNetwork(request.Lost);
        if (await HaveLogsDivergedAsync(context)) context.Say(HumanText.Wrap(Remedy.SaveBothHistories));
        if (!parse.GetValue(_yes) && !request.IsPlan) await AskAsync(context, request.Lost);

        try
        {
            await using var client = await context.ConnectAsync();
            var reply = await client.Admin.RecoverAsync(request, context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout, context.Interrupted);
            context.Print(RecoverDocument.Json(reply, request.IsPlan), RecoverDocument.Text(reply, request.IsPlan, request.Lost));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.OfOrder(e, request.IsPlan));
        }
    }

    private static async Task<bool> HaveLogsDivergedAsync(CtlContext context)
    {
        try
        {
            await using var client = await context.ConnectAsync();
            var health = await ClusterSurvey.AskAsync(client, context);
            return health.RolledBack.Count > 0 || health.Members.Any(member => member.IsForked);
        }
        catch (KvException e) when (e.Code != KvError.Cancelled)
        {
            // The recovery request will report the same error.
            return false;
        }
    }

    /// <summary>Asks the operator to confirm, also with --json, because the writes that the surviving replicas lack will be lost.</summary>
    /// <exception cref="UsageException">The operator typed something else, or there is no terminal.</exception>
    private static async Task AskAsync(CtlContext context, IReadOnlyList<string> lost)
    {
        if (!context.Streams.InIsTerminal)
        {
            throw new UsageException(
                "forced recovery can lose data and needs confirmation, but standard input is not a terminal. Review it with --plan, then add --yes");
        }

        context.Say(RecoverDocument.Warning(lost).TrimEnd());
        context.Say($"\n{RecoverDocument.Question(lost)}");
        using var input = new ShortInput(context, "an answer");
        var typed = await input.NextLineAsync() ?? "";
        string[] wanted = lost.Count > 0 ? [.. lost] : [RecoverDocument.Yes];
        if (!typed.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries).ToHashSet().SetEquals(wanted))
            throw new UsageException($"the answer is not '{string.Join(' ', wanted)}'; nothing was changed");
    }

    /// <summary>A script may run on a host that is merely partitioned. This refuses at least the case in which the host has no network at all.</summary>
    /// <exception cref="UsageException">This host has no network.</exception>
    private static void RequireNetwork(IReadOnlyList<string> lost)
    {
        if (lost.Count > 0 && HasNoNetwork())
        {
            throw new UsageException(
                $"all network interfaces of this host are down, so {Spoken.And(lost)} may still run. Fix the network first, "
                + "or run the command in a terminal without --yes");
        }
    }

    /// <summary>Whether there are interfaces with addresses that lead to other hosts, and none of them is up.</summary>
    private static bool HasNoNetwork()
    {
        try
        {
            var outward = NetworkInterface.GetAllNetworkInterfaces()
                .Where(port => port.NetworkInterfaceType != NetworkInterfaceType.Loopback && port.GetIPProperties().UnicastAddresses.Count > 0).ToList();
            return outward.Count > 0 && outward.TrueForAll(port => port.OperationalStatus is OperationalStatus.Down or OperationalStatus.LowerLayerDown);
        }
        catch (NetworkInformationException)
        {
            // The state of the interfaces is unknown, so the operator's list of lost nodes is trusted.
            return false;
        }
    }
}
