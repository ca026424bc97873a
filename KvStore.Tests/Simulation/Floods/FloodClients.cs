using System.Buffers;
using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>A put with a key of its own, so the final state shows whether it was applied.</summary>
internal sealed record FloodWrite(string Key, WriteMode Mode, SimReply Reply);

/// <summary>
/// The clients of floods and bursts. They are open loops: they wait for no reply, and never retry. The first of them
/// also sends a few small puts all the time, which a node must take again after the load.
/// </summary>
internal sealed class FloodClients(SimCluster cluster, Scenario scenario)
{
    public const string Prefix = SimulationRun.LastWritesPrefix + "/flood/";

    private const long NsPerMs = 1_000_000;
    private const long LightIntervalNs = 200 * NsPerMs;

    private static readonly byte[] s_value = new byte[1 << 20];
    private static readonly FloodShape s_light = new(Writes: 1, ValueBytes: 2_000, Flows: 1, FastPercent: 0, false);

    private readonly Prng _random = new(scenario.Seed ^ 0xF100D);
    private readonly ArrayBufferWriter<byte> _body = new();
    private bool _isStopped;

    public List<FloodWrite> Writes { get; } = [];

    /// <summary>When a flood or a burst sent its last put.</summary>
    public long LastLoadNs { get; private set; }

    public void SendLightLoad()
    {
        if (_isStopped) return;
        Send(s_light);
        cluster.World.After(LightIntervalNs, SendLightLoad);
    }

    public void StopLightLoad() => _isStopped = true;

    /// <summary>Does nothing if the fault is no load.</summary>
    public void Begin(ActiveFault active)
    {
        if (!active.Fault.IsLoad) return;
        var shape = FloodShape.Draw(active.Fault, scenario);
        cluster.Timeline.Add($"{cluster.World.NowNs / NsPerMs} ms {shape}");
        SendNext();

        void SendNext()
        {
            if (active.IsOver) return;
            LastLoadNs = cluster.World.NowNs;
            Send(shape);
            cluster.World.After(1 + (active.Fault.DurationMs * NsPerMs / shape.Writes), SendNext);
        }
    }

    private void Send(FloodShape shape)
    {
        var members = cluster.Topology.Members;
        var node = members[_random.Next(members.Length)].Id.Value;
        if (!cluster.IsUp(node)) return;
        var mode = _random.Next(100) < shape.FastPercent ? WriteMode.Fast : WriteMode.Strong;
        var write = new FloodWrite($"{Prefix}{(shape.HasHashTag ? "{hot}" : "")}{Writes.Count}", mode, new SimReply());
        var client = new ClientAddress((ulong)(1 + (Writes.Count % shape.Flows)), Port: 1);
        var target = cluster[node].Coordinator;
        Writes.Add(write);
        cluster.SchedulerOf(node).Deliver(() =>
        {
            _body.ResetWrittenCount();
            var value = s_value.AsSpan(0, shape.ValueBytes);
            WriteRequest.Encode(_body, mode, WriteKind.Put, Encoding.UTF8.GetBytes(write.Key), value);
            var deadlineNs = cluster.ClockOf(node).BootTimeNs + (FloodPlan.DeadlineMs * NsPerMs);
            var context = new RequestContext { Sink = write.Reply, Id = 1, DeadlineNs = deadlineNs, Client = client };
            new RequestFrame { Type = FrameType.Write, Body = _body.WrittenSpan, Context = context }.SubmitTo(target);
        });
    }
}
