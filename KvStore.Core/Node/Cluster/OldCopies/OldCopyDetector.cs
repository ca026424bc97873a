using KvStore.Core.Health;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Cluster.OldCopies;

/// <summary>
/// Finds out that a member took part in the cluster on an old copy of its data, and remembers that until an operator acknowledges it.
/// <see cref="PeerWatermarks"/> refuses such a start, but only on the nodes that know better and run at that time. Any thread.
/// </summary>
/// <remarks>
/// n1 and n2 acknowledge a write while n3 is down, and both crash. n1 starts on an image from before the write, n3 admits it, and the two continue. When n2
/// returns, the first frame of each connection brings it the history of the other side, before any append can cut its log. n2 then is a witness: it takes
/// no more frames, so that an operator can export its data. Its connections stay open for one more timeout, so that n3 gets the proof, too.
/// </remarks>
internal sealed class OldCopyDetector(NodeContext context, PeerWatermarks watermarks)
{
    private const long CheckEveryNs = 1_000_000_000;

    private readonly Lock _gate = new();
    private readonly Lock _saving = new();
    private volatile StartsFile _state = StartsFile.Read(watermarks.Files, watermarks.Directory, context.Log);
    private volatile bool _isQuarantined;
    private (Action Quarantine, long AtNs)? _pending;
    private bool _isUnsaved;
    private bool _isUnsent;
    private bool _hasSaveFailed;
    private IReadOnlyList<string> _logged = [];
    private long _nextCheckNs;

    /// <summary>The names of the members whose old copy no operator has acknowledged.</summary>
    public IReadOnlyList<string> OnOldCopies => _state.History.OnOldCopies;

    /// <summary>Whether this node must not take any frame of another member.</summary>
    public bool IsQuarantined => _isQuarantined;

    /// <summary>Admits a start of a peer unless <see cref="PeerWatermarks"/> refuses it. Returns the reason for the refusal, or null.</summary>
    public string? RefusalOf(NodeId peer, ulong boot, Lsn recovered)
    {
        lock (_gate)
        {
            // The watermarks are about to forget how far the peer's previous start came.
            Learn([]);
            var refusal = RepeatedStartOf(peer, boot, recovered) ?? watermarks.RefusalOf(peer, context.NameOf(peer), boot, recovered);
            if (refusal is null) Learn([new AdmittedStart(peer, context.NameOf(peer), boot, recovered, recovered)]);
            return refusal;
        }
    }

    /// <summary>Sends the history. It must be the first frame of a new connection.</summary>
    public void SendTo(NodeId peer, PeerLane lane)
    {
        lock (_gate) Learn([]);
        var body = new ByteBuffer();
        _state.History.Encode(body);
        context.Transport.TrySend(peer, lane, PeerFrame.Starts, 0, body.Written);
    }

    /// <summary>Merges the history of a peer.</summary>
    /// <param name="reachesMajority">A node that reaches a majority already has their entries, and they may need its vote.</param>
    /// <param name="quarantine">Called later, at most once, if this node is a witness. That is on the disk by then.</param>
    public void Receive(ReadOnlySpan<byte> body, bool reachesMajority, Action quarantine)
    {
        if (!PeerBody.TryRead(body, KnownStarts.Decode, out var other)) return;
        lock (_gate)
        {
            Learn([]);
            var own = KnownStarts.Empty.Merge(_state.History.Starts.Where(start => !IsObsolete(start)));
            Learn(other.Starts);
            if (!reachesMajority && own.IsWitnessOf(_state.History)) Set(_state with { Witness = context.Self });
            if (_isQuarantined || _state.Witness != context.Self) return;
            _isQuarantined = true;
            _pending = (quarantine, context.NowNs + context.Options.TimeoutNs);
        }
    }

    /// <summary>Merges the history of a removed member, and returns the result when that is durable.</summary>
    /// <exception cref="WireException">The history is malformed.</exception>
    /// <exception cref="DiskException">The result is not on this node's disk yet.</exception>
    public KnownStarts Compare(ReadOnlySpan<byte> body)
    {
        var other = KnownStarts.Decode(body);
        lock (_gate) Learn(other.Starts);
        Write();
        return _state.History;
    }

    /// <summary>An operator has dealt with the old copies. Returns the names of their members, when that is durable.</summary>
    /// <exception cref="DiskException">The acknowledgement holds, but is not on this node's disk yet.</exception>
    public IReadOnlyList<string> Acknowledge()
    {
        IReadOnlyList<string> names;
        lock (_gate)
        {
            Learn([]);
            names = OnOldCopies;
            Set(_state with { History = _state.History.Acknowledge() });
        }

        Write();
        return names;
    }

    /// <summary>Logs, sends and saves what is new. It runs on the heartbeat thread, at every heartbeat.</summary>
    public void Tick()
    {
        bool sends, saves;
        lock (_gate)
        {
            if (_pending is var (quarantine, atNs) && context.NowNs >= atNs)
            {
                _pending = null;
                context.Changes.Post(default, (Action)Save + quarantine);
            }

            var isDue = context.NowNs >= _nextCheckNs;
            if (!isDue && !_isUnsent) return;
            _nextCheckNs = context.NowNs + CheckEveryNs;
            Learn([]);
            (sends, saves, _isUnsent) = (_isUnsent, _isUnsaved, false);
        }

        LogChange();
        if (saves) context.Changes.Post(default, Save);
        if (!sends) return;
        foreach (var member in context.Topology.Members.Where(member => member.Id != context.Self)) SendTo(member.Id, PeerLane.Control);
    }

    /// <summary>Writes the file if there is anything new. Blocks on the disk. After a failure, a later tick tries again.</summary>
    public void Save()
    {
        try
        {
            Write();
            _hasSaveFailed = false;
        }
        catch (DiskException e)
        {
            if (!_hasSaveFailed) context.Log.Warn($"the file {StartsFile.FileName} could not be written: {e.Message}");
            _hasSaveFailed = true;
        }
    }

    /// <summary>
    /// An image from just before the peer's previous start has all that the watermarks know of, if this node went down soon after that start. But the
    /// image counts that start again.
    /// </summary>
    private string? RepeatedStartOf(NodeId peer, ulong boot, Lsn recovered) =>
        watermarks.All().Any(mark => mark.Peer == peer && mark.Boot != boot && mark.Durable == recovered
            && NodeIdentity.StartsOf(mark.Boot) >= NodeIdentity.StartsOf(boot))
            ? $"{context.NameOf(peer)} runs on an old copy of its data directory: another node knows of a start that this copy lacks"
            : null;

    /// <summary>
    /// Whether a start can no longer make this node a witness. A real witness was away, so its topology still has the member of that start. If the member
    /// is gone and there was a forced recovery, the operator has decided about this node's data. If it was this node's former self, that data is gone.
    /// </summary>
    private bool IsObsolete(AdmittedStart start) =>
        context.Topology.Find(start.Node) is null && (context.Topology.Version > TopologyReply.VersionsPerRescue || start.Name == context.NameOf(context.Self));

    private void Write()
    {
        lock (_saving)
        {
            StartsFile state;
            lock (_gate)
            {
                if (!_isUnsaved) return;
                state = _state;
            }

            state.Write(watermarks.Files, watermarks.Directory);
            lock (_gate) _isUnsaved = Differs(_state, state);
        }
    }

    /// <summary>The watermarks know how far the present starts have come, and have a file of their own for it. They do not know where a start began.</summary>
    private void Learn(IEnumerable<AdmittedStart> starts)
    {
        var topology = context.Topology;
        var current = watermarks.All()
            .Select(mark => new AdmittedStart(mark.Peer, topology.Find(mark.Peer)?.Name ?? "", mark.Boot, mark.Durable, mark.Durable));
        Set(_state with { History = _state.History.Merge(starts.Concat(current)).Trim(node => topology.Find(node) is not null) });
    }

    private void Set(StartsFile state)
    {
        if (state.History.OldCopies.IsEmpty) state = state with { Witness = default };
        if (Differs(state, _state)) (_isUnsaved, _isUnsent) = (true, true);
        _state = state;
    }

    private static bool Differs(StartsFile newer, StartsFile older) => newer.Witness != older.Witness || newer.History.DiffersFrom(older.History);

    private void LogChange()
    {
        var names = OnOldCopies;
        if (names.SequenceEqual(_logged)) return;
        if (names.Count > 0) context.Log.Warn($"{OldCopy.Rollback(names)}. {OldCopy.Acknowledge}");
        else context.Log.Info($"an operator has acknowledged that {Spoken.And(_logged)} ran on an old copy of the data directory");
        _logged = names;
    }
}
