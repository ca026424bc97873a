using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Diagnose;

/// <summary>`leases [PREFIX]`: lists the leases in the order of their names, with the holders of locks.</summary>
internal sealed class LeasesCommand : CtlCommand
{
    /// <summary>How many partitions are asked at once.</summary>
    private const int AtOnce = 16;

    private readonly Argument<string?> _prefix = Parameters.OptionalOperand("PREFIX", "list only leases whose name has this prefix");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "PREFIX is base64-encoded");

    public LeasesCommand() : base("leases", "list leases, and who holds each lock", "kvctl leases jobs/")
    {
        Arguments.Add(_prefix);
        Options.Add(_keyBase64);
    }

    public override string Details =>
        "FENCE and VALUE belong to the record under the lease's name, if it is attached to the lease. "
        + "For a lock, they are its fencing token and its holder. A token must allow a scan of PREFIX.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var prefix = parse.GetValue(_prefix) is { } word ? ValueSource.Text(word, parse.GetValue(_keyBase64)) : [];
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var leases = await ListAsync(client, prefix, context.Interrupted);
            if (!context.Settings.Json) context.Print(LeaseDocument.Table(leases));
            else foreach (var lease in leases) context.Print(LeaseDocument.Json(lease));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e));
        }
    }

    private static async Task<List<LeaseInfo>> ListAsync(KvClient client, byte[] prefix, CancellationToken cancellation)
    {
        var topology = client.KnownTopology!;
        var found = new List<LeaseInfo>();

        // Below this level there are no leases, and a member may run a release that does not know the request.
        if (topology.Level.Number < FeatureLevel.Coordination) return found;
        foreach (var some in Enumerable.Range(0, topology.PartitionCount).Chunk(AtOnce))
        {
            var parts = await Task.WhenAll(some.Select(partition => ReadAsync(client, new LeasesRequest((ushort)partition, prefix), cancellation)));
            found.AddRange(parts.SelectMany(part => part));
        }

        found.Sort((a, b) => a.Name.Span.SequenceCompareTo(b.Name.Span) is not 0 and var order ? order : a.Id.CompareTo(b.Id));
        return found;
    }

    private static async Task<List<LeaseInfo>> ReadAsync(KvClient client, LeasesRequest request, CancellationToken cancellation)
    {
        var found = new List<LeaseInfo>();
        while (true)
        {
            var page = await client.Admin.LeasesAsync(request, cancellation: cancellation);
            found.AddRange(page.Leases);
            if (page.Next <= request.From) return found;
            request = request with { From = page.Next };
        }
    }
}
