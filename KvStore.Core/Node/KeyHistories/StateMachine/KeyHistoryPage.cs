using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>Answers a <see cref="KeyHistoryRequest"/> from a pinned state. It may block on the disk.</summary>
/// <remarks>The store has log times. The request and the reply have the times of the cluster's clock.</remarks>
/// <param name="clockMs">What that clock shows now.</param>
/// <param name="wanted">The policies of the topology.</param>
internal sealed class KeyHistoryPage(PartitionView view, KeyHistoryRequest request, ClockJumps jumps, long clockMs, HistoryPolicies wanted)
{
    /// <summary>A page ends after it has read so many bytes.</summary>
    private const int PageBytes = 1 << 20;

    private readonly HistoryPolicies _policies = PoliciesOf(view, request, wanted, clockMs);
    private readonly List<KeyHistory> _keys = [];
    private long _bytes;

    public KeyHistoryReply Read()
    {
        byte[] next = [];
        if (request.Scope == HistoryScope.Key) AddKey();
        else if (request.Scope == HistoryScope.LargeValue) AddLargeValue();
        else if (request.Scope != HistoryScope.Policies) next = HeadScan.Step(view.System, request.Prefix.Span, request.Cursor.Span, AddChanged);
        var policies = Array.ConvertAll(_policies.All, policy => policy with { CompleteMs = CompleteMsOf(policy), Lineage = null });
        var size = request.Prefix.IsEmpty ? KeyHistoryState.SizeIn(view.System) : default;
        var bytes = (ulong)(size.Bytes + size.LargeBytes);
        return new KeyHistoryReply(_policies with { All = policies }, bytes, next, _keys) { ClockMs = clockMs };
    }

    private long NowMs => HybridTime.MsOf(view.Records.LogTime);

    private static HistoryPolicies PoliciesOf(PartitionView view, KeyHistoryRequest request, HistoryPolicies wanted, long clockMs)
    {
        var all = KeyHistoryState.PoliciesIn(view.System);

        // A partition that has logged no policy yet logs the manual one before its first manual change.
        if (all.Version == 0 && wanted is { HasManual: true, All: [var manual, ..] })
            all = all.With(manual.IsInitial ? manual : manual with { CompleteMs = clockMs });
        return all.For(request.IncludesManual).Within(request.Prefix) with { Version = all.Version };
    }

    private void AddKey()
    {
        if (_policies.Find(request.Prefix.Span) is not { } policy) return;
        if (HeadOfKey() is { } head)
        {
            _keys.Add(WithGap(HistoryOf(head, request.SinceMs), head));
            return;
        }

        var valueBytes = request.OmitsValues ? 0 : RecordedChange.MaxValueBytes;
        var lookup = view.Records.Find(
            request.Prefix.Span, includeOverlay: false, valueBytes, out var info, out var value);
        var stored = PlannedRecord.Of(view.Records, lookup, info, value, policy.IsManual ? NowMs : policy.CompleteMs);

        // A compaction may have dropped the value of a record that has expired since.
        if (stored is not null && info.IsDead(NowMs)) stored = stored with { Value = null, UnreadBytes = 0 };
        RecordedChange[] changes = stored is { Lease: 0 } ? [PlannedKeyHistory.BaselineOf(stored, policy)] : [];
        if (policy.IsManual && changes is [var baseline]) changes[0] = Dated(baseline, info.IsMerged ? NowMs : 0);
        _keys.Add(new KeyHistory(request.Prefix, CompleteMsOf(policy), changes) { IsManual = policy.IsManual });
    }

    private KeyHistoryHead? HeadOfKey()
    {
        var headKey = KeyHistoryHead.KeyOf(request.Prefix.Span);
        if (!view.System.TryGet(headKey, includeOverlay: false, out var info, out var value) || info.IsTombstone)
            return null;
        var head = KeyHistoryHead.Decode(headKey, value).Under(_policies.Find(request.Prefix.Span));
        return IsShown(head) ? head : null;
    }

    private void AddLargeValue()
    {
        if (HeadOfKey() is not { } head) return;
        foreach (var item in head.Items.Where(item => item.Large is not null))
        {
            if (ChangeOf(head, item) is var change && change.Revision.Index != request.Index) continue;
            var key = LargeValue.KeyOf(head, item);
            Invariant.Check(view.System.TryGet(key, includeOverlay: false, out _, out var value));
            _keys.Add(new KeyHistory(head.Key, head.CompleteMs, [change with { Value = value.ToArray() }]));
            return;
        }
    }

    /// <summary>Appends the key's present state to a manual history, if a program has changed the key since.</summary>
    private KeyHistory WithGap(KeyHistory history, KeyHistoryHead head)
    {
        if (!head.IsManual) return history;
        var endMs = PlannedKeyHistory.GapEndOf(_policies.Find(head.Key)!, NowMs);
        var valueBytes = request.OmitsValues ? 0 : RecordedChange.MaxValueBytes;
        var lookup = view.Records.Find(head.Key, includeOverlay: false, valueBytes, out var info, out var value);
        var stored = PlannedRecord.Of(view.Records, lookup, info, value, NowMs);

        // A tombstone also shows that a program has changed the key, until garbage collection removes it.
        if (!head.IsOutdated(lookup == Lookup.Absent ? 0 : info.Revision.Version.Index.Value, endMs)) return history;
        _bytes += stored?.Value?.Length ?? 0;
        var present = stored is { Lease: 0 } ? PlannedKeyHistory.BaselineOf(stored, HistoryPolicy.Manual) : null;
        var gap = PlannedKeyHistory.GapOf(present, head, endMs);
        return history with { Changes = [.. history.Changes, Dated(gap, info.IsMerged ? endMs : 0)] };
    }

    private bool AddChanged(KeyHistoryHead head)
    {
        head = head.Under(_policies.Find(head.Key));
        var isDeleted = request.Scope == HistoryScope.Deleted;
        var isAsked = IsShown(head) && (!isDeleted || head.LiveUntilMs == 0);
        if (isAsked && !IsBefore(head.Items[^1], request.SinceMs))
        {
            var history = HistoryOf(head, isDeleted ? long.MaxValue : request.SinceMs);
            var withGap = WithGap(history, head);
            var isRecreated = isDeleted && withGap.Changes[^1].Found;
            if (history.Changes[^1].LoggedByMs > request.SinceMs && !isRecreated) _keys.Add(isDeleted ? history : withGap);
        }

        return _bytes < PageBytes && _keys.Count < KeyHistoryReply.MaxKeys;
    }

    /// <summary>Tells from the head alone whether a change was certainly made by a time.</summary>
    private bool IsBefore(KeyHistoryItem item, long timeMs) => item.TimeMs + jumps.MaxLagMs <= timeMs;

    private KeyHistory HistoryOf(KeyHistoryHead head, long sinceMs)
    {
        _bytes += head.Key.Length;
        var skipped = Math.Max(0, head.Items.FindLastIndex(item => IsBefore(item, sinceMs)));
        var changes = head.Items[skipped..].ConvertAll(item => ChangeOf(head, item));
        if (head.Form == HeadForm.Converted && !request.IncludesInherited)
            changes = WithoutInherited(changes, Math.Max(0, head.InheritedItems - skipped), head.CompleteMs);

        // After a trim or a purge, the history begins with its first change.
        var first = changes[0];
        var beginsWithFirst = skipped == 0 && first.LogMs == head.CompleteMs && first.Kind != RecordedChangeKind.Baseline;
        var completeMs = beginsWithFirst && head.Form == HeadForm.Plain ? first.LoggedByMs : Latest(head.CompleteMs);
        var policy = _policies.Find(head.Key)!;
        if (head.IsInheritedBy(policy)) completeMs = Math.Max(completeMs, Latest(policy.CompleteMs));
        var start = Math.Max(0, changes.TakeWhile(change => change.LoggedByMs <= sinceMs).Count() - 1);
        return new KeyHistory(head.Key, completeMs, changes[start..])
        {
            IsManual = policy.IsManual,
            BeginsWithCreation = skipped + start == 0 && head.IsCreation(head.Items[0], first),
        };
    }

    /// <summary>A caller without IncludesInherited expects no gap, and gets a baseline for those changes.</summary>
    private static List<RecordedChange> WithoutInherited(List<RecordedChange> changes, int inherited, long completeMs)
    {
        if (inherited > 0 && changes[inherited].Kind != RecordedChangeKind.Baseline)
        {
            inherited--;
            changes[inherited] = changes[inherited] with { Kind = RecordedChangeKind.Baseline, By = Author.Unknown };
        }

        var isAbsent = changes[inherited] is { Kind: RecordedChangeKind.Baseline } baseline && !baseline.IsLiveAt(completeMs);
        return changes[(isAbsent ? inherited + 1 : inherited)..];
    }

    private RecordedChange ChangeOf(KeyHistoryHead head, KeyHistoryItem item)
    {
        Invariant.Check(view.System.TryGet(head.KeyOf(item.Slot), includeOverlay: false, out var info, out var value) && !info.IsTombstone);
        _bytes += item.Bytes;
        var reader = new WireReader(value);
        var stored = RecordedChange.DecodeStored(ref reader, withValue: !request.OmitsValues);
        var clock = default(KeyHistoryNote).WithClockFrom(ref reader);
        if (stored.Kind == RecordedChangeKind.Baseline)
            return head.IsManual ? Dated(stored, clock.ClockMs) : stored with { LogMs = stored.TimeMs };

        // The revision of a merged write has the time at which its node acknowledged it.
        var isMerged = stored.Kind != RecordedChangeKind.Purge && stored.Revision.WallMs < stored.TimeMs;
        var shownMs = clock.ClockMs != 0 ? clock.ClockMs : isMerged ? stored.Revision.WallMs : stored.TimeMs;
        var (earliestMs, latestMs) = jumps.RangeOf(shownMs, clockMs);

        // The write's node had started alone, so its clock is unconfirmed. The write happened between that node's last
        // log time and the merge.
        if (clock.IsUnconfirmed && isMerged)
        {
            (earliestMs, latestMs) = (jumps.RangeOf(stored.Revision.WallMs, clockMs).EarliestMs, Latest(stored.TimeMs));
            shownMs = Math.Max(shownMs, earliestMs);
        }

        return stored with
        {
            TimeMs = Math.Min(shownMs, latestMs),
            LogMs = stored.TimeMs,
            MergedMs = isMerged ? Math.Min(stored.TimeMs, clockMs) : 0,
            Doubt = earliestMs < latestMs ? (earliestMs, latestMs) : null,
        };
    }

    /// <summary>Adds the doubt to a baseline of a manual history, which has only a log time.</summary>
    /// <param name="mergedByMs">For a merged record, a log time after its merge. Otherwise 0.</param>
    private RecordedChange Dated(RecordedChange baseline, long mergedByMs)
    {
        var latestMs = Latest(Math.Max(baseline.TimeMs, mergedByMs));
        return baseline with { LogMs = baseline.TimeMs, Doubt = latestMs > baseline.TimeMs ? (baseline.TimeMs, latestMs) : null };
    }

    private bool IsShown(KeyHistoryHead head) => head.Form != HeadForm.Placeholder && _policies.Find(head.Key) is var policy
        && !head.IsOrphanOf(policy) && (request.IncludesInherited || !head.IsInheritedBy(policy));

    private long CompleteMsOf(HistoryPolicy policy) =>
        Latest(policy.CompleteMsOf(request.Prefix.Span, isPrefix: request.Scope != HistoryScope.Key));

    private long Latest(long logMs) => jumps.LatestOfLogTime(logMs, clockMs);
}
