using System.Security.Cryptography;
using KvStore.Core.Io;
using KvStore.Core.Ring;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The changes of tokens that this node has seen since its start. The topology forgets a revoked or replaced secret,
/// so only this can name the token of a client that still uses one. Any thread.
/// </summary>
internal sealed class RecentTokens(IClock clock)
{
    /// <summary>For so long after a refusal, the status names its token.</summary>
    public const long ReportedMs = 60_000;

    private const int MaxEvents = 25;

    private readonly Lock _gate = new();
    private readonly Queue<ClusterEvent> _events = [];
    private readonly List<Retired> _retired = [];
    private volatile Topology? _seen;

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<ClusterEvent> Events()
    {
        lock (_gate) return [.. _events];
    }

    /// <summary>Returns the tokens whose former secrets this node has refused lately.</summary>
    public IReadOnlyList<string> Refused()
    {
        lock (_gate)
        {
            var recent = _retired.Where(old => (clock.BootTimeNs - old.RefusedNs) / 1_000_000 < ReportedMs);
            return [.. recent.Select(old => old.Name).Distinct().Take(StatusReply.MaxRefusedTokens)];
        }
    }

    public void Follow(Topology? topology)
    {
        if (topology is null || IsKnown(topology)) return;
        lock (_gate)
        {
            if (IsKnown(topology)) return;
            if (_seen?.ClusterId == topology.ClusterId) Compare(_seen.Tokens ?? [], topology.Tokens ?? []);
            _seen = topology;
        }
    }

    /// <summary>Notes the refusal of a secret. Returns the name of the token that had it, or null.</summary>
    public string? NoteRefusal(byte[] hash)
    {
        lock (_gate)
        {
            var retired = _retired.FindLast(old => CryptographicOperations.FixedTimeEquals(old.Hash.Span, hash));
            retired?.RefusedNs = clock.BootTimeNs;
            return retired?.Name;
        }
    }

    private bool IsKnown(Topology topology) =>
        _seen is { } seen && seen.ClusterId == topology.ClusterId && seen.Version >= topology.Version;

    private void Compare(IEnumerable<AccessToken> before, IEnumerable<AccessToken> after)
    {
        var left = before.ToDictionary(token => token.Name);
        foreach (var token in after) Note(token.Name, left.Remove(token.Name, out var old) ? old : null, token);
        foreach (var old in left.Values) Note(old.Name, old, next: null);
    }

    private void Note(string name, AccessToken? old, AccessToken? next)
    {
        if (ChangeOf(old, next) is not { } change) return;
        _events.Enqueue(new ClusterEvent(clock.WallMs, ClusterEventKind.Token, $"The token {name} {change}"));
        if (_events.Count > MaxEvents) _events.Dequeue();
        _retired.RemoveAll(retired => next?.Has(retired.Hash.Span) == true);

        // Any stranger matches the token without a secret.
        if (old is null || name == AccessToken.Anybody) return;
        foreach (var hash in (ReadOnlyMemory<byte>[])[old.Hash, old.NextHash])
            if (!hash.IsEmpty && next?.Has(hash.Span) != true) _retired.Add(new Retired(name, hash));
        _retired.RemoveRange(0, Math.Max(0, _retired.Count - AccessToken.Most));
    }

    private static string? ChangeOf(AccessToken? old, AccessToken? next) =>
        old is null ? "was created"
        : next is null ? "was revoked"
        : !next.Has(old.Hash.Span) ? "has lost its old secret"
        : !next.Secrets.Span.SequenceEqual(old.Secrets.Span) ? "has a new secret"
        : !next.Includes(old) || !old.Includes(next) ? "has other rights"
        : next.EndsMs != old.EndsMs ? "has another expiry"
        : null;

    private sealed record Retired(string Name, ReadOnlyMemory<byte> Hash)
    {
        public long? RefusedNs { get; set; }
    }
}
