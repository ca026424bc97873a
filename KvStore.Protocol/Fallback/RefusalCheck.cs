using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Fallback;

/// <summary>The nodes' answer to a client that names its cluster. A later value takes precedence.</summary>
internal enum ClusterAnswer
{
    None,
    WrongCluster,
    Accepted,
    Refused,
}

/// <summary>Finds out which cluster refuses a token. A node checks the cluster id before the secret.</summary>
internal static class RefusalCheck
{
    /// <summary>Any server could claim that the cluster key is retired, so that is no refusal.</summary>
    public static bool IsRefusal(Exception? failure) =>
        failure is KvException { Code: KvError.Unauthorized, HasOtherKey: false };

    /// <summary>Asks each endpoint, because one that has lost its data must not speak for the others.</summary>
    /// <param name="cluster">Has the cluster id.</param>
    public static async Task<ClusterAnswer> AskAsync(
        KvClientOptions cluster, IReadOnlyList<byte[]> prefixes, CancellationToken cancellation)
    {
        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var answers = await Task.WhenAll(cluster.Endpoints.Select(AskNodeAsync)).ConfigureAwait(false);
        return answers.Max();

        async Task<ClusterAnswer> AskNodeAsync(string endpoint)
        {
            try
            {
                var options = cluster with { Endpoints = [endpoint], CoordinatorOnly = true, ConnectionChanged = null };
                using var client = await KvClient.ConnectAsync(options, decided.Token).ConfigureAwait(false);
                foreach (var prefix in prefixes)
                {
                    var scan =
                        new ScanRequest { Consistency = ReadConsistency.Nearest, Prefix = prefix, LimitRecords = 1 };
                    await client.ScanPageAsync(scan, cancellation: decided.Token).ConfigureAwait(false);
                }

                return ClusterAnswer.Accepted;
            }
            catch (KvException failure) when (IsRefusal(failure))
            {
                await decided.CancelAsync().ConfigureAwait(false);
                return ClusterAnswer.Refused;
            }
            catch (KvException failure) when (failure.Code == KvError.WrongCluster)
            {
                return ClusterAnswer.WrongCluster;
            }
            catch (Exception failure) when (failure is KvException or OperationCanceledException)
            {
                return ClusterAnswer.None;
            }
        }
    }
}
