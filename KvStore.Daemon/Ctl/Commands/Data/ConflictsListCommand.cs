using System.CommandLine;
using KvStore.Daemon.Ctl.Arguments;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Commands.Data;

/// <summary>`conflicts list`: lists the discarded writes, the oldest of each partition first.</summary>
internal sealed class ConflictsListCommand : CtlCommand
{
    /// <summary>How many partitions are asked at once.</summary>
    private const int AtOnce = 16;

    private readonly Option<string?> _key = Parameters.Text("--key", "KEY", "list only the conflicts of this key");
    private readonly Option<bool> _keyBase64 = Parameters.Flag("--key-base64", "KEY is base64-encoded");

    public ConflictsListCommand() : base("list", "list fast writes discarded in conflicts", "kvctl conflicts list")
    {
        Options.Add(_key);
        Options.Add(_keyBase64);
    }

    public override string Details =>
        "A node that is cut off from a partition's primary still accepts fast writes, and merges them later. If another write to the same key wins, "
        + "the discarded write is kept here for 30 days.";

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = parse.GetValue(_key) is { } word ? ValueSource.Key(word, parse.GetValue(_keyBase64)) : null;
        try
        {
            await using var client = await context.ConnectToAllAsync();
            var topology = client.KnownTopology!;
            var names = new NodeNames(topology);
            IEnumerable<ushort> partitions = key is null
                ? Enumerable.Range(0, topology.PartitionCount).Select(partition => (ushort)partition)
                : [KeyPartition.Of(key, topology.PartitionCount)];
            var found = new List<KeptConflict>();
            foreach (var some in partitions.Chunk(AtOnce))
                foreach (var part in await Task.WhenAll(some.Select(partition => ReadAsync(client, partition, key, context.Interrupted)))) found.AddRange(part);
            if (!context.Settings.Json) context.Print(ConflictDocument.Table(found, names));
            else foreach (var kept in found) context.Print(ConflictDocument.Json(kept, names));
            return ExitCode.Done;
        }
        catch (KvException e)
        {
            return context.Fail(CtlError.Of(e), key);
        }
    }

    /// <summary>Reads the conflicts of a partition, and drops their values, which can be large.</summary>
    private static async Task<List<KeptConflict>> ReadAsync(KvClient client, ushort partition, byte[]? key, CancellationToken cancellation)
    {
        var found = new List<KeptConflict>();
        var next = new ConflictId(partition, 0, 0);
        while (true)
        {
            var page = await client.Admin.ConflictsAsync(next, cancellation: cancellation);
            foreach (var kept in page.Conflicts)
                if (key is null || kept.Conflict.Key.Span.SequenceEqual(key)) found.Add(kept with { Conflict = kept.Conflict with { Value = default } });
            if (!page.More || page.Conflicts.Count == 0) return found;
            next = page.Conflicts[^1].Id.Next;
        }
    }
}
