using System.CommandLine;
using KvStore.Daemon.Ctl.Doctor;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Operations;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>`doctor`: what will do harm to the cluster and to the node on this host.</summary>
internal sealed class DoctorCommand() : CtlCommand("doctor", "look for what will do harm: on this host, and in the cluster", "kvctl doctor")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var host = HostFacts.Read();
        var complaints = Diagnosis.Of(host).ToList();
        var seen = "";
        try
        {
            await using var client = await context.ConnectAsync();
            var cluster = await ClusterSurvey.AskAsync(client, context);
            complaints.InsertRange(0, Diagnosis.Of(cluster, context.Streams.Time.GetUtcNow()));

            // Only operators may see the tokens.
            if (context.Settings.Endpoints.All(NodeAddress.IsPath)) complaints.AddRange(Diagnosis.Of(await client.TokensAsync(cancellation: context.Interrupted)));
            seen = $"{cluster.Members.Count} nodes";
        }
        catch (KvException e) when (complaints.Count > 0 && !context.Interrupted.IsCancellationRequested)
        {
            // What is wrong with this host may be the reason.
            complaints.Add(new DoctorFinding($"No node says how the cluster is: {e.Message}", e.Advice));
        }

        context.Print(DoctorDocument.Json(complaints), DoctorDocument.Text(complaints, host.HasService ? $"{seen} and this host are well" : $"{seen} are well. This host was not looked at, because kvd is not installed here"));
        return complaints.Count == 0 ? ExitCode.Done : ExitCode.Partial;
    }
}
