using System.Buffers;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Leases. The key in the URL is the lease's name. The client renews it: the node keeps nothing for an HTTP client between two requests.</summary>
internal static class LeaseRoutes
{
    public static readonly Parameter<TimeSpan> Ttl =
        Parameters.Duration("ttl", "how long the lease lasts without a renewal, 2s to 30d; default 15s", Limits.ShortestLeaseMs, Limits.LongestLeaseMs);

    public static readonly Parameter[] OfExisting = [Parameters.Lease with { IsRequired = true }, Parameters.Key, Parameters.Timeout];

    public static Route List { get; } = new("GET", "/v1/leases", "listLeases", "Lists leases, and who holds each lock.", ListAsync)
    {
        Parameters = [Parameters.Prefix with { Meaning = "only leases whose name begins with it" }, Parameters.Timeout],
        Successes = [new(200, "a line for each lease", (Success.JsonLines, [LeaseDocument.Schema]))],
    };

    public static Route Grant { get; } = new("POST", "/v1/leases/{key}", "grant", "Grants a lease with this name.", GrantAsync)
    {
        Parameters = [Ttl, Parameters.Key, Parameters.Timeout],
        Successes = [new(200, "the lease", (Success.Json, [LeaseDocument.Schema]))],
    };

    public static Route Renew { get; } = new(
        "PUT", "/v1/leases/{key}", "renew", "Renews a lease.", request => WriteRoutes.ApplyAsync(request, WriteOperation.Renew(request.Key, IdOf(request))))
    {
        Parameters = OfExisting,
        Successes = WriteRoutes.Applied,
    };

    public static Route Revoke { get; } = new(
        "DELETE", "/v1/leases/{key}", "revoke", "Revokes a lease, and deletes its records.",
        request => WriteRoutes.ApplyAsync(request, WriteOperation.Revoke(request.Key, IdOf(request))))
    {
        Parameters = OfExisting,
        Successes = WriteRoutes.Applied,
    };

    public static ulong IdOf(ApiRequest request) =>
        request.Get(Parameters.Lease) ?? throw ApiErrors.Invalid("the parameter lease is missing", "pass the field lease of the response that granted it");

    /// <summary>Returns a lease that is about to be granted.</summary>
    public static LeaseInfo NewLease(ApiRequest request) =>
        new() { Id = RandomId.Next(), Name = request.Key, TtlMs = (ulong)(request.Get(Ttl) ?? new LockOptions().Ttl).TotalMilliseconds };

    public static WriteOperation GrantOf(LeaseInfo lease) => WriteOperation.Grant(lease.Name, lease.Id, TimeSpan.FromMilliseconds(lease.TtlMs));

    /// <param name="sentMs">When the grant was sent. The lease may count from then.</param>
    public static HttpResponse Granted(LeaseInfo lease, long sentMs)
    {
        using var document = LeaseDocument.Json(lease with { RemainingMs = (ulong)Math.Max(0, (long)lease.TtlMs - (Environment.TickCount64 - sentMs)) });
        return HttpResponse.Json(document.Finish());
    }

    private static async ValueTask<HttpResponse> GrantAsync(ApiRequest request)
    {
        var (lease, sentMs) = (NewLease(request), Environment.TickCount64);
        await request.Calls.WriteAsync([GrantOf(lease)]);
        return Granted(lease, sentMs);
    }

    private static async ValueTask<HttpResponse> ListAsync(ApiRequest request)
    {
        var (topology, prefix) = (request.Calls.Topology, request.Bytes(Parameters.Prefix) ?? []);
        if (prefix.Length > 0) Require.Key(prefix, Outcome.None);
        var leases = await LeaseListing.ListAsync(topology.PartitionCount, prefix, request.Calls.LeasesAsync);
        await request.Calls.LeaveLoopForAsync(leases.Sum(lease => 200L + lease.Name.Length + lease.Value.Length));
        var body = new ArrayBufferWriter<byte>();
        foreach (var lease in leases)
        {
            using var document = LeaseDocument.Json(lease);
            body.Write(document.Finish().Span);
        }

        return new HttpResponse(200, Success.JsonLines, body.WrittenMemory);
    }
}
