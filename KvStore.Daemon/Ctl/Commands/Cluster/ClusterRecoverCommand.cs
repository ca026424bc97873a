using System.CommandLine;
using System.Net.NetworkInformation;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Input;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Cluster;

/// <summary>`cluster recover`: the cluster goes on with what is left of it.</summary>
internal sealed class ClusterRecoverCommand : CtlCommand
{
    /// <summary>Nodes that stand still read their logs for it.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);

    private readonly Option<string[]> _lost = Parameters.Repeated("--lost", "NODE", "a member whose data is lost for good; it must be off");
    private readonly Option<bool> _plan = Parameters.Flag("--plan", "only show what would go on from where; change nothing");
    private readonly Option<bool> _yes = Parameters.Flag("--yes", "do not ask: for scripts, because without a terminal nobody can be asked");

    public ClusterRecoverCommand() : base("recover", "go on with what is left when most copies are lost", "sudo kvctl cluster recover --lost host2 --lost host3 --plan")
    {
        foreach (Option option in (Option[])[_lost, _plan, _yes]) Options.Add(option);
        Exclusive(_plan, _yes);
    }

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
            var reply = await client.RecoverAsync(request, context.Settings.IsTimeoutGiven ? context.Settings.Timeout : s_timeout, context.Interrupted);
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
            // The rescue itself will say what is wrong.
            return false;
        }
    }

    /// <summary>Whatever the copies that are left lack is gone then. So a person says that it is meant, also if a program reads the result.</summary>
    /// <exception cref="UsageException">The person has typed something else, or there is none.</exception>
    private static async Task AskAsync(CtlContext context, IReadOnlyList<string> lost)
    {
        if (!context.Streams.InIsTerminal) throw new UsageException("this gives up data, and without a terminal nobody can be asked. Look at it first, with --plan. If you want it, add --yes");
        context.Say(RecoverDocument.Warning(lost).TrimEnd());
        context.Say($"\n{RecoverDocument.Question(lost)}");
        using var input = new ShortInput(context, "an answer");
        var typed = await input.NextLineAsync() ?? "";
        string[] wanted = lost.Count > 0 ? [.. lost] : [RecoverDocument.Yes];
        if (!typed.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries).ToHashSet().SetEquals(wanted)) throw new UsageException($"that is not '{string.Join(' ', wanted)}', so nothing has changed");
    }

    /// <summary>A script may run on a host that is only cut off. Then it must at least not run where nobody can be reached.</summary>
    /// <exception cref="UsageException">This host has no network.</exception>
    private static void RequireNetwork(IReadOnlyList<string> lost)
    {
        if (lost.Count > 0 && HasNoNetwork()) throw new UsageException($"all network interfaces of this host are down, so {Spoken.And(lost)} may still run. Mend the network first, or type the command on a terminal, without --yes");
    }

    /// <summary>Whether there are interfaces with addresses that lead to other hosts, and none of them is up.</summary>
    private static bool HasNoNetwork()
    {
        try
        {
            var outward = NetworkInterface.GetAllNetworkInterfaces().Where(port => port.NetworkInterfaceType != NetworkInterfaceType.Loopback && port.GetIPProperties().UnicastAddresses.Count > 0).ToList();
            return outward.Count > 0 && outward.TrueForAll(port => port.OperationalStatus is OperationalStatus.Down or OperationalStatus.LowerLayerDown);
        }
        catch (NetworkInformationException)
        {
            // Nobody knows, so the names alone count.
            return false;
        }
    }
}
