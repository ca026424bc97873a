using System.Collections.Concurrent;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Reporting;

/// <summary>
/// Decides which expiries a node warns of. A token counts only if a client has used it lately, because most short-lived
/// tokens are meant to expire.
/// </summary>
internal sealed class ExpiryMonitor
{
    /// <summary>Each expiry has a series in two metrics.</summary>
    private const int MaxCount = 100;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, bool> _refused = new();
    private Dictionary<string, Use> _uses = [];

    /// <summary>Warnings come first, and then the next expiries. Any thread.</summary>
    public IReadOnlyList<Expiry> All { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); } = [];

    public IReadOnlyList<ExpiryWarning> WarningsOn(string node, long nowMs) =>
        [.. All.Where(expiry => expiry.Warns).Take(ExpiryWarning.MaxCount).Select(expiry => expiry.WarningOn(node, nowMs))];

    /// <summary>A client has shown the secret of an expired token. That counts as a use. Any thread.</summary>
    public void NoteRefusal(string token) => _refused[token] = true;

    /// <param name="requestsOf">Returns a count that rises with the requests of a token.</param>
    /// <param name="isConnected">Whether a client is connected with a token. It is asked only near the expiry.</param>
    public void Update(IEnumerable<Expiry> expiries, Func<string, long> requestsOf, Func<string, bool> isConnected, long nowMs)
    {
        lock (_gate)
        {
            var (before, all) = (_uses, new List<Expiry>());
            var refused = _refused.Keys.Where(token => _refused.TryRemove(token, out _)).ToHashSet();
            _uses = [];
            foreach (var expiry in expiries)
            {
                var warns = expiry.IsNear(nowMs);
                if (expiry.IsToken)
                {
                    var (last, requests) = (before.GetValueOrDefault(expiry.Name), requestsOf(expiry.Name));
                    var isUsed = nowMs < expiry.EndsMs
                        ? requests > last.Requests || (warns && isConnected(expiry.Name))
                        : refused.Contains(expiry.Name);
                    var use = _uses[expiry.Name] = new Use(requests, isUsed ? nowMs : last.AtMs);
                    warns &= nowMs - use.AtMs <= expiry.NoticeMs;
                }

                if (warns || nowMs < expiry.EndsMs) all.Add(expiry with { Warns = warns });
            }

            All = [.. all.OrderBy(expiry => (!expiry.Warns, expiry.IsToken, expiry.EndsMs)).Take(MaxCount)];
        }
    }

    /// <param name="AtMs">The last use, or null.</param>
    private readonly record struct Use(long Requests, long? AtMs);
}
