using KvStore.Core.Io;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Audit;

/// <summary>
/// Logs who uses the audited keys. Whatever authorizes a request reports it here, with its verdict. Any thread.
/// </summary>
/// <param name="tryWrite">Takes a line without blocking, or returns false.</param>
internal sealed class AuditLog(AuditedPrefixes audited, string node, IClock clock, Func<string, bool> tryWrite)
{
    private const long WindowNs = 60_000_000_000;

    private readonly Lock _gate = new();
    private readonly AuditWindow _window = new(new AuditLine(node), tryWrite);
    private long _windowEndNs = clock.BootTimeNs + WindowNs;

    /// <inheritdoc cref="AuditWindow.Dropped"/>
    public long Dropped => _window.Dropped;

    /// <summary>Notes a request of the binary protocol, which may be malformed.</summary>
    public void OnRequest(Principal? principal, FrameType type, ReadOnlySpan<byte> body, bool isRefused)
    {
        // A listener's own request serves clients that it has reported itself.
        if (audited.IsEmpty || principal is null or { Identity: Identity.Listener or Identity.Node }) return;
        try
        {
            Add(new Request(principal, isRefused), type, body);
        }
        catch (WireException)
        {
            // The node refuses it too, and it names no key.
        }
    }

    /// <summary>Notes the keys that a call names. A transaction names those of both branches.</summary>
    public void OnEtcdCall(Principal principal, EtcdCall call, EtcdValidation check, bool isRefused)
    {
        if (audited.IsEmpty) return;
        foreach (var (keys, writes) in check.Accesses)
        {
            var operation = call switch
            {
                { Put: not null } => "put",
                { DeleteRange: not null } => "delete",
                { Compact: not null } => "compact",
                { Range: { KeysOnly: true } or { CountOnly: true } } => "list",
                _ => writes ? "write" : keys.IsKey ? "get" : "scan",
            };
            Add(new Request(principal, isRefused), operation, keys);
        }
    }

    public void OnEtcdWatch(Principal principal, KeyRange keys, bool isRefused) =>
        Add(new Request(principal, isRefused), "watch", keys);

    /// <summary>Call it each second.</summary>
    public void Tick()
    {
        if (clock.BootTimeNs >= Volatile.Read(ref _windowEndNs)) Flush();
    }

    /// <summary>Ends the minute now, and so logs its counts.</summary>
    public void Flush()
    {
        lock (_gate)
        {
            _window.End(clock.WallMs);
            _windowEndNs = clock.BootTimeNs + WindowNs;
        }
    }

    private static string OperationOf(WriteKind kind) => kind switch
    {
        WriteKind.Put => "put",
        WriteKind.Delete => "delete",
        WriteKind.Check => "check",
        WriteKind.Add => "add",
        WriteKind.Expire => "expire",
        WriteKind.Grant => "grant",
        WriteKind.Revoke => "revoke",
        WriteKind.Renew => "renew",
        _ => "write",
    };

    private void Add(in Request request, FrameType type, ReadOnlySpan<byte> body)
    {
        switch (type)
        {
            case FrameType.Get:
                foreach (var key in GetRequestView.Decode(body)) Add(request, "get", key.Key, isPrefix: false);
                break;
            case FrameType.Write:
                foreach (var write in WriteRequestView.Decode(body))
                    Add(request, OperationOf(write.Kind), write.Key, isPrefix: false);
                break;
            case FrameType.Scan:
                var scanned = ScanRequest.PrefixIn(body, out var keysOnly);
                Add(request, keysOnly ? "list" : "scan", scanned, isPrefix: true);
                break;
            case FrameType.Changes:
                var watched = ChangesRequest.PrefixIn(body, out var isKey);
                Add(request, "watch", watched, !isKey);
                break;
            case FrameType.History:
                Add(request, "history", HistoryRequest.Decode(body).Keys);
                break;
            case FrameType.KeyHistory:
                if (KeyHistoryRequest.Decode(body) is not { Scope: not HistoryScope.Policies } past) break;
                var isPrefix = past.Scope is HistoryScope.Prefix or HistoryScope.Deleted;
                Add(request, past.HasValues ? "history" : "list", past.Prefix.Span, isPrefix);
                break;
            case FrameType.Leases: Add(request, "list", LeasesRequest.Decode(body).Prefix.Span, isPrefix: true); break;
            case FrameType.Sizes: Add(request, "list", SizesRequest.Decode(body).Prefix.Span, isPrefix: true); break;
            case FrameType.Explain:
                Add(request, "explain", ExplainRequest.Decode(body).Key.Span, isPrefix: false);
                break;
            case FrameType.PurgeHistory: Add(request, "purge", body, isPrefix: false); break;
            case FrameType.Export: Add(request, "backup", [], isPrefix: true); break;
            case FrameType.Activity or FrameType.ServiceReport or FrameType.Services or FrameType.Cut
                or FrameType.Topology or FrameType.Times or FrameType.Repair or FrameType.Floors or FrameType.Drain
                or FrameType.ChangeTopology:
                break;
            default:
                // A request that is not listed above may reach any key.
                if (RequestTypes.Find(type) is { Server: not (RequestServer.Host or RequestServer.Membership) })
                    Add(request, $"{type}".ToLowerInvariant(), [], isPrefix: true);
                break;
        }
    }

    /// <summary>A range appears as the longest prefix that all its keys have.</summary>
    private void Add(in Request request, string operation, in KeyRange keys)
    {
        if (!audited.Overlaps(keys)) return;
        var start = keys.Start.Span;
        var length = keys.IsKey ? start.Length : start.CommonPrefixLength(keys.End.Span);
        if (length < start.Length && keys.HasPrefix(start)) length = start.Length;
        Add(request, operation, start[..length], !keys.IsKey);
    }

    private void Add(in Request request, string operation, ReadOnlySpan<byte> name, bool isPrefix)
    {
        if (!audited.Covers(name, isPrefix)) return;
        var author = request.Principal.Author ?? Author.Unknown with { Host = request.Principal.Origin };
        var access = new AuditedAccess(
            new AuditCaller(author.Kind, author.Name), author.Kind == AuthorKind.LocalOperator ? "local" : author.Host,
            operation, EscapedText.Reversible(name[..Math.Min(name.Length, Limits.KeyBytes)]), isPrefix,
            request.IsRefused);
        lock (_gate) _window.Add(access, clock.WallMs);
    }

    private readonly record struct Request(Principal Principal, bool IsRefused);
}
