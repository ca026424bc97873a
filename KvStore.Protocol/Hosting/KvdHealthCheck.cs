using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Protocol.Hosting;

/// <summary>Judges the cluster by one node's view of the members. That needs no key, so it works with every token.</summary>
internal sealed class KvdHealthCheck(KvClient client, IConfiguration? configuration) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        TopologyReply topology;
        try
        {
            topology = await client.Admin.TopologyAsync(cancellation: cancellationToken).ConfigureAwait(false);
        }
        catch (KvException failure)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new HealthCheckResult(context.Registration.FailureStatus, failure.Message, failure);
        }

        var down = topology.Members.Where(member => member.Liveness == Liveness.Down || member.State == MemberState.Vacant).ToDictionary(member => member.Node);
        var lost = Enumerable.Range(0, topology.PartitionCount)
            .Count(partition => topology.ReplicasOf(partition).ToArray().Count(down.ContainsKey) > Limits.Replicas / 2);
        var members = $"members down: {string.Join(", ", down.Values.Select(member => member.Name))}";
        if (lost > 0)
            return new HealthCheckResult(context.Registration.FailureStatus, $"{lost} of {topology.PartitionCount} partitions have no majority; {members}");

        var settings = (configuration as IConfigurationRoot)?.Providers.OfType<KvdConfigurationProvider>() ?? [];
        string[] problems = [.. settings.Select(provider => provider.Problem).Prepend(down.Count > 0 ? members : null).OfType<string>()];
        return problems.Length == 0 ? HealthCheckResult.Healthy("no member is down") : HealthCheckResult.Degraded(string.Join("; ", problems));
    }
}
