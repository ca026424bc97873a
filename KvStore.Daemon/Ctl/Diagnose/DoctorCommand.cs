using System.CommandLine;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`doctor`: reports risks to the cluster and to the local node.</summary>
internal sealed class DoctorCommand() : CtlCommand("doctor", "check this host and the cluster for risks", "kvctl doctor")
{
    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var host = HostFacts.Read();
        var findings = Diagnosis.Of(host).ToList();
        var seen = "";
        try
        {
            await using var client = await context.ConnectAsync();
            var cluster = await ClusterSurvey.AskAsync(client, context);
            findings.InsertRange(0, Diagnosis.Of(cluster, context.Streams.Time.GetUtcNow()));
            var regrouping = await LayoutDiagnosis.AskRegroupingAsync(client, cluster.Topology, context.Interrupted);
            if (regrouping is not null) findings.Add(regrouping);
            findings.AddRange(await ServiceDiagnosis.AskAsync(client, context.Interrupted));

            if (await LacksHistoryAsync(client, cluster.Topology, context.Interrupted))
            {
                findings.Add(new DoctorFinding(
                    "No key has a history, so only a backup can undo a wrong put or delete",
                    "'sudo kvctl history enable --manual' records the changes of kvctl and the key browser for seven days."));
            }

            // Only operators may see the tokens.
            if (context.Settings.Endpoints.All(NodeAddress.IsPath))
            {
                findings.AddRange(Diagnosis.Of(await client.Admin.TokensAsync(cancellation: context.Interrupted)));
                if (Environment.IsPrivilegedProcess && host.SecretPath is { } secret && client.Credentials is { } own)
                    findings.AddRange(Diagnosis.OfSecret(secret, own.Cluster));
            }

            seen = $"{cluster.Members.Count} nodes";
        }
        catch (KvException e) when (findings.Count > 0 && !context.Interrupted.IsCancellationRequested)
        {
            // A problem of this host may be the cause.
            findings.Add(new DoctorFinding($"Cannot get the cluster's status: {e.Message}", e.Advice));
        }

        var summary = host.HasService
            ? $"{seen} and this host are healthy"
            : $"{seen} are healthy. This host was not checked, because kvd is not installed here";
        context.Print(DoctorDocument.Json(findings), DoctorDocument.Text(findings, summary));
        if (!host.HasService && findings.Count > 0 && !context.Settings.Json)
            context.Say("This host's memory, files and clock were not checked, because it has no kvd.service.");

        return findings.TrueForAll(finding => finding.IsRemark) ? ExitCode.Done : ExitCode.Partial;
    }

    private static async Task<bool> LacksHistoryAsync(KvClient client, TopologyReply topology, CancellationToken cancellation)
    {
        if (topology.Leaders[KeyPartition.Of([], topology.PartitionCount)] == 0) return false;
        try
        {
            return (await (await client.HistoryReaderAsync(cancellation)).PoliciesAsync(default)).Policies.IsEmpty;
        }
        catch (KvException failure) when (failure.Code != KvError.Cancelled)
        {
            // A token may lack the right to ask, and the other findings explain an outage.
            return false;
        }
    }
}
