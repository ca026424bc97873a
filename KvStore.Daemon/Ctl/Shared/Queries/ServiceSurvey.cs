using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Services;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Asks for the reports of all services, as an addition to the cluster's health.</summary>
internal static class ServiceSurvey
{
    /// <summary>The node that gathers the reports waits up to 0.9 s for the others.</summary>
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1.5);

    /// <summary>Returns none if the request fails. The cluster's health explains an outage.</summary>
    public static async Task<ServiceCensus> AskAsync(KvClient client, CancellationToken interrupted)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        limit.CancelAfter(s_timeout);
        try
        {
            return new ServiceCensus((await client.ServicesAsync([], limit.Token)).Reports);
        }
        catch (KvException) when (!interrupted.IsCancellationRequested)
        {
            return ServiceCensus.None;
        }
    }
}
