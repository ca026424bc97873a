using System.CommandLine;
using KvStore.Daemon.Ctl.Diagnose.Documents;
using KvStore.Daemon.Ctl.Diagnose.Queries;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Diagnose;

/// <summary>`gc why`: shows what holds back the GC horizon.</summary>
internal sealed class GcWhyCommand : CtlCommand
{
    private readonly Argument<string?> _key = Symbols.OptionalOperand("KEY", "check only the partition of this key");
    private readonly KeyEncoding _keyBase64 = new("KEY is");
    private readonly Option<long?> _partition = Symbols.Number("--partition", "N", "check only this partition", 0, ushort.MaxValue);

    public GcWhyCommand() : base("why", "show what blocks garbage collection of tombstones", "kvctl gc why")
    {
        Arguments.Add(_key);
        AddOptions(_keyBase64, _partition);
    }

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var key = parse.GetValue(_key) is { } word ? _keyBase64.Key(parse, word) : null;
        var partition = parse.GetValue(_partition);
        if (key is not null && partition is not null) throw new UsageException("name a key or a partition, not both");
        context.Key = key;
        await using var client = await context.ConnectAsync();
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        if (partition >= topology.PartitionCount)
            throw new UsageException($"there is no partition {partition}: the cluster has {topology.PartitionCount}, numbered from 0");
        ushort[] partitions = key is not null ? [KeyPartition.Of(key, topology.PartitionCount)]
            : partition is { } one ? [(ushort)one]
            : [.. Enumerable.Range(0, topology.PartitionCount).Select(i => (ushort)i)];
        var answers = await EachNode.AskAsync(
            topology, address => client.Admin.GcHorizonsAsync(address, cancellation: context.Interrupted));
        var report = GcReport.Of(partitions, answers.OfType<FloorsReply>());
        var (names, nowMs) = (new NodeNames(topology), DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        context.Print(GcDocument.Json(report, names, nowMs), GcDocument.Text(report, names, nowMs));
        return report.Unanswered == 0 ? ExitCode.Done : ExitCode.Partial;
    }
}
