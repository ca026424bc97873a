using KvStore.Daemon;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Planted;

namespace KvStore.Tests.Processes;

/// <summary>
/// A stand-in for the next release. It is built from these sources with one more feature level, and an invented format change of each
/// kind. Each change checks that the cluster has the new level, as a real one must.
/// </summary>
internal sealed class NewerRelease : IDisposable
{
    public static readonly FeatureLevel Level =
        new((byte)(FeatureLevel.Newest.Number + 1), $"0.{System.Version.Parse(BuildInfo.Version).Minor + 1}");

    public static readonly string Version = $"{Level.Release}.0";

    /// <summary>Writes that contain this text are logged as the new kind of entry at any level, as if a developer had omitted the check.</summary>
    public const string Careless = "careless";

    /// <summary>How older nodes name that entry.</summary>
    public const string Unknown = "log entry kind 99";

    private const string ProposeWrite = "header.Write(payload);";
    private const string AddHardState = "_buffer.AddHardState(replica.Id, new HardStateRecord(state.Term, state.Vote.Value, state.Commit));";
    private const string EncodeFormer = "if (!topology.Former.IsEmpty)";
    private const string DecodeFormer = "var former = fields.Read(FormerTag";
    private const string EncodeHeartbeat = "_heartbeat.Encode(_buffer);";

    private static readonly string AsksLevel = $"Topology.Level.Number >= {Level.Number}";

    /// <summary>The edits that turn these sources into the newer release.</summary>
    public static readonly PlantedEdit[] Edits =
    [
        new("KvStore.Protocol/Messages/FeatureLevel.cs", NewestAs(FeatureLevel.Newest), NewestAs(Level)),

        // Writes use another kind of log entry.
        new("KvStore.Core/Node/Replicas/Replica.cs", ProposeWrite,
            $"{ProposeWrite} if (Context.{AsksLevel} || payload.IndexOf(\"{Careless}\"u8) >= 0) payload[0] = 99;"),
        new("KvStore.Core/Node/StateMachine/EntryHeader.cs", "(EntryKind)payload[0],", "payload[0] == 99 ? EntryKind.Write : (EntryKind)payload[0],"),
        new("KvStore.Core/Node/StateMachine/EntryKinds.cs", "(EntryKind.NoOp, ", "((EntryKind)99, new WriteEntry()), (EntryKind.NoOp, "),

        // The WAL has records that an older release refuses.
        new("KvStore.Core/Node/Replicas/Log/ShardLog.cs", AddHardState,
            $"{AddHardState} if (context.{AsksLevel}) {{ _owners.Add(default); _buffer.Add((WalRecordType)8, replica.Id, []); }}"),
        new("KvStore.Core/Storage/Wal/LogReplay.cs", "or > WalRecordType.PartitionDropped", "or > (WalRecordType)8"),

        // The topology has another field.
        new("KvStore.Core/Ring/TopologyCodec.cs", EncodeFormer,
            $"if (topology.Level.Number >= {Level.Number}) AddField(document, 13, (ref WireWriter field) => field.UInt8(1)); {EncodeFormer}"),
        new("KvStore.Core/Ring/TopologyCodec.cs", DecodeFormer, $"_ = fields.Read(13, static (ref WireReader field) => field.ReadUInt8()); {DecodeFormer}"),

        // Heartbeats are longer. An older release takes them for garbage.
        new("KvStore.Core/Node/Cluster/FailureDetection/HeartbeatSender.cs", EncodeHeartbeat,
            $"{EncodeHeartbeat} if (context.{AsksLevel}) _buffer.Take(1)[0] = 1;"),
        new("KvStore.Core/Node/Cluster/FailureDetection/Heartbeats.cs", "Heartbeat.TryDecode(body)", "Heartbeat.TryDecode(body[..(body.Length & ~1)])"),
    ];

    private readonly SourceCopy _sources = new(file => Edits.Where(edit => edit.File == file.Path).Aggregate(file.Text, (text, edit) => edit.Replace(text)));

    public NewerRelease()
    {
        try
        {
            Program = Path.Combine(_sources.Build($"-p:Version={Version}"), "kvd");
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Program { get; }

    public void Dispose() => _sources.Dispose();

    private static string NewestAs(FeatureLevel level) => $"Newest {{ get; }} = Of({level.Number});";
}
