using KvStore.Protocol.Messages;

namespace KvStore.Tests.Daemon.Ctl.Services.Fleet;

/// <summary>The key of a rollout's turn, and the writes on their way to it.</summary>
internal sealed class ModelKey(FleetWorld world)
{
    public static readonly byte[] Name = "rollout"u8.ToArray();

    private readonly List<(TimeSpan At, ModelUnit From, WriteOperation Write, Action<bool> Answer)> _flying = [];
    private ReadOnlyMemory<byte>? _backup;
    private ulong _index;

    public ScanRecord? Record { get; private set; }

    /// <summary>The unit whose record it has.</summary>
    public ModelUnit? Holder { get; private set; }

    public bool IsQuiet => _flying.Count == 0;

    private ModelUnit? BackupHolder { get; set; }

    public void Send(ModelUnit from, WriteOperation write, Action<bool> answer) =>
        _flying.Add((world.Now + (world.HasFaults ? world.Seconds(0, 0, 0, 1, 3, 9) : default), from, write, answer));

    public void Serve()
    {
        var due = _flying.Where(call => call.At <= world.Now).ToArray();
        _flying.RemoveAll(call => call.At <= world.Now);
        world.Random.Shuffle(due);
        foreach (var (_, from, write, answer) in due)
        {
            var expected = Record is { } record ? WriteCondition.IfRevision(record.Revision) : WriteCondition.IfAbsent;
            var applies = write.Condition == expected || write.Condition == default;
            if (applies) Set(write.Kind == WriteKind.Put ? write.Value : default(ReadOnlyMemory<byte>?), from);
            if (applies) world.Tell($"{from}: {write.Kind} of the turn");
            answer(applies);
        }
    }

    /// <summary>An operator deletes the key.</summary>
    public void Delete() => Set(null, null);

    /// <summary>A host is gone for good, with all that it has sent.</summary>
    public void Forget(ModelUnit unit)
    {
        _flying.RemoveAll(call => call.From == unit);
        Delete();
        _backup = null;
    }

    /// <summary>A restore brings the last record back.</summary>
    public void Restore()
    {
        if (Record is not null || _backup is null) return;
        world.Count("restored turns");
        world.Tell($"the turn of {BackupHolder} is restored");
        Set(_backup, BackupHolder);
    }

    private void Set(ReadOnlyMemory<byte>? value, ModelUnit? from)
    {
        if (Record is { } old) (_backup, BackupHolder) = (old.Value, Holder);
        Record = value is { } bytes ? new ScanRecord(Name, bytes, new(1, ++_index, 0, 1), null) : null;
        Holder = value is null ? null : from;
    }
}
