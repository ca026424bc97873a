using System.CommandLine;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Daemon.Ctl.Framework.Arguments;

namespace KvStore.Daemon.Ctl.Backup;

/// <summary>`snapshot drill FILE`: proves that a snapshot can be restored. It contacts no node but those that it starts.</summary>
internal sealed class SnapshotDrillCommand : CtlCommand
{
    private readonly SnapshotSource _source;

    public SnapshotDrillCommand() : base("drill", "test a snapshot by restoring it into a temporary cluster", "kvctl snapshot drill before-upgrade.snapshot") =>
        _source = new SnapshotSource(this);

    public override string Details =>
        "It starts three nodes in TMPDIR or /var/tmp, restores the snapshot, reads it back, and deletes the nodes. "
        + "Meanwhile the records are on that disk three times, without encryption. "
        + "The nodes listen on loopback, and admit no other client.";

    public override bool NeedsThroughput => true;

    public override bool UsesCluster => false;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        using var snapshot = await _source.OpenAsync(parse, context);
        using var cluster = new TemporaryCluster(SnapshotPath.TemporaryDirectory(context));
        var temporary = await cluster.StartAsync(context);
        await using var client = await temporary.ConnectToAllAsync();
        var result = await new ClusterRestore(client, snapshot, temporary).RestoreRecordsAsync();
        context.Print(result.Json(), result.Text());
        return result.IsEqual ? ExitCode.Done : ExitCode.Partial;
    }
}
