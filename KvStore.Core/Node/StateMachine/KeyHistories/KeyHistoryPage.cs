using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.KeyHistories;

/// <summary>Answers a <see cref="KeyHistoryRequest"/> from a pinned state. It may block on the disk.</summary>
internal sealed class KeyHistoryPage(PartitionView view, KeyHistoryRequest request)
{
    /// <summary>A page ends after it has read so many bytes.</summary>
    private const int PageBytes = 1 << 20;

    private readonly HistoryPolicies _policies = HistoryState.PoliciesIn(view.System).Within(request.Prefix);
    private readonly List<KeyHistory> _keys = [];
    private long _bytes;

    public KeyHistoryReply Read()
    {
        byte[] next = [];
        if (request.Scope == HistoryScope.Key) AddKey();
        else if (request.Scope != HistoryScope.Policies) next = HeadScan.Step(view.System, request.Prefix.Span, request.Cursor.Span, AddChanged);
        return new KeyHistoryReply(_policies, request.Prefix.IsEmpty ? (ulong)HistoryState.BytesIn(view.System) : 0, next, _keys);
    }

    private void AddKey()
    {
        if (_policies.Find(request.Prefix.Span) is not { } policy) return;
        var headKey = HistoryHead.KeyOf(request.Prefix.Span);
        if (view.System.TryGet(headKey, includeOverlay: false, out var info, out var value) && !info.IsTombstone
            && HistoryHead.Decode(headKey, value) is var head && !head.IsOrphanOf(policy))
        {
            _keys.Add(HistoryOf(head, request.SinceMs));
            return;
        }

        var lookup = view.Records.Find(request.Prefix.Span, includeOverlay: false, request.OmitsValues ? 0 : RecordedChange.MaxValueBytes, out info, out value);
        var stored = PlannedRecord.Of(view.Records, lookup, info, value, policy.CompleteMs);

        // A compaction may have dropped the value of a record that has expired since.
        if (stored is not null && info.IsDead((long)(view.Records.LogTime >> 16))) stored = stored with { Value = null, UnreadBytes = 0 };
        _keys.Add(new KeyHistory(request.Prefix, policy.CompleteMs, stored is { Lease: 0 } ? [PlannedKeyHistory.BaselineOf(stored, policy)] : []));
    }

    private bool AddChanged(HistoryHead head)
    {
        var isDeleted = request.Scope == HistoryScope.Deleted;
        if (!head.IsOrphanOf(_policies.Find(head.Key)) && head.Items[^1].TimeMs > request.SinceMs && (!isDeleted || head.LiveUntilMs == 0))
            _keys.Add(HistoryOf(head, isDeleted ? long.MaxValue : request.SinceMs));
        return _bytes < PageBytes && _keys.Count < KeyHistoryReply.MaxKeys;
    }

    private KeyHistory HistoryOf(HistoryHead head, long sinceMs)
    {
        var changes = new List<RecordedChange>();
        _bytes += head.Key.Length;
        foreach (var item in head.Items.Skip(head.Items.FindLastIndex(item => item.TimeMs <= sinceMs)))
        {
            Invariant.Check(view.System.TryGet(head.KeyOf(item.Slot), includeOverlay: false, out var info, out var value) && !info.IsTombstone);
            var reader = new WireReader(value);
            changes.Add(RecordedChange.Decode(ref reader, withValue: !request.OmitsValues));
            _bytes += item.Bytes;
        }

        return new KeyHistory(head.Key, head.CompleteMs, changes);
    }
}
