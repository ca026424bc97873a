using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>A simulated cluster with the history of a prefix, and what can happen to it.</summary>
internal sealed class UndoScene : IAsyncDisposable
{
    public const long HourMs = 3_600_000;

    private ulong _leases;

    public UndoScene(string prefix = "{shop}/", ulong seed = 1, NodeOptions? options = null)
    {
        Cluster = new SimCluster(seed, 3, 16, options ?? SimCluster.SmallOptions).Led();
        Gateway = new SimGateway(Cluster);

        // A node reads the kernel's id at its start. Without one, its next restart would look like a reboot.
        for (var node = 1; node <= 3; node++) Cluster.ClockOf(node).KernelId = 1;
        Restart(aheadMs: 0, reboots: false);
        if (prefix != "") Enable(prefix);
    }

    public SimCluster Cluster { get; }

    public SimGateway Gateway { get; }

    /// <summary>Whether <see cref="Write"/> and <see cref="MergeLate"/> make manual changes.</summary>
    public bool WritesManually { get; set; }

    /// <summary>The stamp of those manual changes.</summary>
    public ChangeStamp? Stamp { get; set; }

    public string Folder { get; } = Directory.CreateTempSubdirectory("kvd-undo-").FullName;

    /// <summary>The time by which records expire.</summary>
    public ulong LogMs => Cluster.Running.Max(node => node.TimeMs);

    public KeyHistoryReader Histories => new(Cluster[1].Topology.Level, Cluster.Topology.PartitionCount, request =>
        Task.FromResult(KeyHistoryReply.Decode(Cluster.BodyOf(Cluster.Send(1, FrameType.KeyHistory, request.Encode)))))
    {
        IncludesManual = true,
    };

    /// <summary>Returns a cluster with only the policy that a bootstrap gives it.</summary>
    public static UndoScene Manual(NodeOptions? options = null)
    {
        var scene = new UndoScene(prefix: "", options: options);
        scene.EnableManual();
        return scene;
    }

    /// <summary>Returns the words of the undo that a command has printed.</summary>
    public static string[] UndoOf(string output) =>
        output.Split("To undo: kvctl ")[1].Trim().Replace("'", "", StringComparison.Ordinal).Split(' ');

    public UndoPlanner Planner(bool skipsIncomplete = false) => new(
        Histories, keys => Task.FromResult<IReadOnlyList<ReadResult>>([.. keys.Select(key => Read(Encoding.UTF8.GetString(key.Span)))]),
        (long)LogMs)
    {
        SkipsIncomplete = skipsIncomplete,
    };

    /// <summary>Returns the path of a file with a text.</summary>
    public string FileWith(string text)
    {
        var path = Path.Combine(Folder, "source");
        File.WriteAllText(path, text);
        return path;
    }

    public void Enable(string prefix)
    {
        Cluster.BodyOf(Cluster.SendChange(1, new ChangeRequest.EnableHistory(Encoding.UTF8.GetBytes(prefix))));
        Wait(1_000);
    }

    /// <summary>Enables the policy that a bootstrap gives a cluster.</summary>
    public void EnableManual()
    {
        Cluster.BodyOf(Cluster.SendChange(1, new ChangeRequest.EnableHistory(default, IsManual: true)));
        Wait(1_500);
    }

    /// <summary>Sends a manual change to any node, as kvctl would.</summary>
    public SimReply SendManual(int node, WriteMode mode, params WriteOperation[] operations)
    {
        var body = new ByteBuffer();
        WriteRequest.Encode(body, mode, operations);
        var author = new Author(AuthorKind.Token, "person", "host") { WriteOrigin = WriteOrigin.Manual() with { Stamp = Stamp } };
        return Cluster.Send(node, FrameType.Write, body.Written.ToArray(), author: author);
    }

    public void Wait(long ms) => Cluster.World.RunFor(ms * 1_000_000);

    /// <summary>Returns a time, as a user would type it, that is clearly between the changes before and after.</summary>
    public string Mark()
    {
        Wait(300);
        var time = DocumentWriter.MomentText(Gateway.NowMs);
        Wait(300);
        return time;
    }

    public void Put(string key, string value, ulong ttlMs = 0) => Write(WriteOperation.Put(key, value) with { TtlMs = ttlMs });

    public void Lock(string key) => Write(
        WriteOperation.Grant(Encoding.UTF8.GetBytes(key), ++_leases, TimeSpan.FromHours(1)),
        WriteOperation.Put(key, "holder") with { Lease = _leases });

    public void Write(params WriteOperation[] operations) => Cluster.BodyOf(WritesManually
        ? SendManual(1, WriteMode.Strong, operations)
        : Cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, operations)));

    /// <summary>Logs an entry in a key's partition. After a jump, that can advance its log time and expire records.</summary>
    public void Touch(string key) => Cluster.Await(Cluster.Put(1, key, "", condition: WriteCondition.IfVersion(1, 1)));

    public ReadResult Read(string key) => GetReply.DecodeSingle(Cluster.BodyOf(Cluster.Get(1, key)));

    public string? ValueOf(string key) => Read(key) is { Found: true } read ? read.ValueText : null;

    /// <summary>Sets all clocks, one after the other as time services do.</summary>
    public void SetClocks(long aheadMs)
    {
        for (var node = 1; node <= 3; node++)
        {
            Cluster.ClockOf(node).WallOffsetMs = aheadMs;
            Wait(400);
        }

        Wait(4_000);
    }

    /// <summary>Sets all clocks while the nodes are down.</summary>
    /// <param name="reboots">Whether the hosts restart, too.</param>
    public void Restart(long aheadMs, bool reboots, long downMs = 1)
    {
        for (var node = 1; node <= 3; node++)
        {
            Cluster.Crash(node);
            Cluster.ClockOf(node).WallOffsetMs = aheadMs;
            if (reboots) Cluster.ClockOf(node).KernelId++;
        }

        Wait(downMs);
        for (var node = 1; node <= 3; node++) Cluster.Restart(node);
        Cluster.Led(thenForNs: 3_000_000_000);
    }

    /// <summary>A node that is cut off acknowledges a write. It is merged after an action.</summary>
    public void MergeLate(string key, string value, Action meanwhile)
    {
        Wait(500);
        foreach (var other in (ushort[])[1, 2]) Cluster.Network.Cut(new NodeId(3), new NodeId(other));
        Wait(4_000);
        Cluster.BodyOf(WritesManually
            ? SendManual(3, WriteMode.Fast, WriteOperation.Put(key, value))
            : Cluster.Put(3, key, value, WriteMode.Fast));
        meanwhile();
        Wait(2_000);
        Cluster.Network.Heal();
        Wait(5_000);
        ValueOf(key).ShouldBe(value, Cluster.Told);
    }

    public Task<CtlRun> RunAsync(params string[] words) => Gateway.RunAsync(isTerminal: false, words);

    public async ValueTask DisposeAsync()
    {
        await Gateway.DisposeAsync();
        Cluster.Dispose();
        Directory.Delete(Folder, recursive: true);
    }
}
