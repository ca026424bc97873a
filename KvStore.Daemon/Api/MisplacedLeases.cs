using System.Text;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>A partition cannot tell an expired lease from that of another partition. This asks the others.</summary>
internal sealed class MisplacedLeases
{
    private bool _isSearching;

    /// <summary>Returns the failure of a put whose lease has another hash tag, or null if that is not known.</summary>
    public async Task<KvException?> ExplainAsync(ApiRequest request, ulong id)
    {
        // Many leases expire together in an outage, and each search reads all partitions.
        if (Interlocked.Exchange(ref _isSearching, true)) return null;
        try
        {
            if (await FindAsync(request, id) is not { } lease) return null;
            var (wanted, own) = (TagOf(lease.Name.Span), TagOf(request.Key));
            var message = $"the lease exists, but its hash tag is '{wanted}', and that of the key is '{own}'";
            return new KvException(KvError.LeaseGone, message, Outcome.NotApplied)
            {
                Advice = "give the lease's name and the key the same {hash tag}. curl drops braces unless it gets -g",
            };
        }
        catch (KvException)
        {
            return null;
        }
        finally
        {
            Volatile.Write(ref _isSearching, false);
        }
    }

    private static string TagOf(ReadOnlySpan<byte> key) =>
        ApiErrors.Shown(Encoding.UTF8.GetString(KeyPartition.TagOf(key)));

    private static async Task<LeaseInfo?> FindAsync(ApiRequest request, ulong id)
    {
        var topology = request.Calls.Topology;
        foreach (var prefix in (request.Principal.Token?.Prefixes ?? []).DefaultIfEmpty())
        {
            var found =
                await LeaseListing.ListAsync(topology.PartitionCount, prefix.ToArray(), AskAsync);
            if (found.Count > 0) return found[0];
        }

        return null;

        async Task<LeasesReply> AskAsync(LeasesRequest all)
        {
            var page = await request.Calls.LeasesAsync(all with { From = id });
            return new LeasesReply(Next: 0, [.. page.Leases.Where(lease => lease.Id == id)]);
        }
    }
}
