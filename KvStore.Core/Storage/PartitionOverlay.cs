using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage;

/// <summary>
/// The fast writes that local reads see before they are applied: those in the partition's log, and detached ones. Only the
/// shard that owns the partition changes them.
/// </summary>
internal sealed class PartitionOverlay(PartitionStore store, Lock gate)
{
    private const long OverlayRotationBytes = 64 << 10;

    /// <summary>Replaced detached records may take so much memory, beside a quarter of what the others take.</summary>
    private const long MaxWasteBytes = ChunkPool.LargestChunk;

    private PartitionMemTable? _nextDetached;
    private long _maxDetachedBytes;

    private View View => store.View;

    /// <summary>
    /// Adds an acknowledged write that may not be committed yet. Local reads see it from <see cref="Publish"/> on, until its entry is applied
    /// or cut.
    /// </summary>
    public void Put(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var overlays = View.Overlays;
        if (overlays.Length == 0 || IsOverlayFull(overlays))
        {
            AddOverlay();
            overlays = View.Overlays;
        }

        overlays[0].Put(index, key, value, info);
    }

    /// <summary>As <see cref="Put"/>, for a deletion.</summary>
    public void Delete(LogIndex index, ReadOnlySpan<byte> key, in RecordInfo info) =>
        Put(index, key, [], info with { IsTombstone = true });

    /// <summary>Makes the overlay's entries up to <paramref name="through"/> visible in one step.</summary>
    public void Publish(LogIndex through)
    {
        if (View.Overlays.Length == 0) return;
        var published = View.Overlays[0].Published;
        if (through > published.Index) published.Set(new AppliedState(through, default, 0));
    }

    /// <summary>Removes entries from <paramref name="from"/> on, because they were cut from the log.</summary>
    public void Truncate(LogIndex from)
    {
        var view = View;
        if (view.Overlays.Length == 0 || from > view.Overlays[0].LastIndex) return;
        var through = LogIndex.Min(view.Overlays[0].Published.Index, from.Previous);
        var kept = store.NewMemTable(new AppliedState(through, default, 0));

        // The oldest first, because the records of a key come in the order of their indexes.
        for (var i = view.Overlays.Length - 1; i >= 0; i--) view.Overlays[i].CopyTo(kept, through);
        lock (gate) store.ReplaceView(WithOverlays(kept.IsEmpty ? [] : [kept]));
        kept.Release();
    }

    /// <summary>
    /// Whether local reads see the detached writes: either all of them, in front of everything else, or none. None after the next
    /// entry is applied, because it may come from a primary that knows better. Any thread.
    /// </summary>
    public bool ShowsDetached => View.Detached is not null;

    /// <summary>Begins a new set of detached writes. They replace those that are shown as soon as they are published.</summary>
    public void BeginDetached()
    {
        _nextDetached?.Release();
        _nextDetached = store.NewMemTable(new AppliedState(new LogIndex(MemRecord.FirstDetached), default, 0));
    }

    /// <summary>Adds an operation of such a write. Of two with the same key, the later call counts.</summary>
    public void PutDetached(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        var detached = _nextDetached ?? View.Detached!;
        detached.Put(detached.Published.Index.Next, key, value, info);
    }

    /// <summary>Makes everything visible in one step that was added since the last call.</summary>
    public void PublishDetached()
    {
        var detached = _nextDetached ?? View.Detached!;
        detached.Published.Set(new AppliedState(detached.Published.Index.Next, default, 0));
        if (_nextDetached is null && detached.Bytes > _maxDetachedBytes)
        {
            // Most of it was replaced.
            _nextDetached = store.NewMemTable(detached.Published.Get());
            detached.CopyTo(_nextDetached, detached.Published.Index);
        }

        if (_nextDetached is not { } next) return;
        _maxDetachedBytes = next.Bytes + (next.Bytes / 4) + MaxWasteBytes;
        lock (gate) store.ReplaceView(WithDetached(next));
        next.Release();
        _nextDetached = null;
    }

    /// <summary>Local reads no longer see any of them.</summary>
    public void HideDetached()
    {
        DropUnpublished();
        lock (gate)
            if (View.Detached is not null) store.ReplaceView(WithDetached(null));
    }

    /// <summary>Drops what an applied entry has made obsolete. Call it under the gate.</summary>
    public void OnApplied(LogIndex applied)
    {
        if (View.Overlays.Length > 0) DropAppliedOverlays(applied);
        if (View.Detached is not null) store.ReplaceView(WithDetached(null));
    }

    public void DropUnpublished()
    {
        _nextDetached?.Release();
        _nextDetached = null;
    }

    /// <summary>Hides all that is not applied, because the log of these writes has ended.</summary>
    public void Clear()
    {
        HideDetached();
        lock (gate) store.ReplaceView(WithOverlays([]));
    }

    /// <summary>
    /// A new overlay begins when the current one is large, and not smaller than all older ones together. So their number grows only logarithmically.
    /// </summary>
    private static bool IsOverlayFull(PartitionMemTable[] overlays)
    {
        var current = overlays[0].Bytes;
        if (current <= OverlayRotationBytes || overlays[0].Published.Index < overlays[0].LastIndex) return false;
        long older = 0;
        for (var i = 1; i < overlays.Length; i++) older += overlays[i].Bytes;
        return current >= older;
    }

    private void AddOverlay()
    {
        lock (gate)
        {
            var through = View.Overlays.Length > 0 ? View.Overlays[0].Published.Index : LogIndex.Zero;
            var overlay = store.NewMemTable(new AppliedState(through, default, 0));
            store.ReplaceView(WithOverlays([overlay, .. View.Overlays]));
            overlay.Release();
        }
    }

    /// <summary>Drops overlays whose entries are all applied. The current one stays until it is large enough to be worth a new one.</summary>
    private void DropAppliedOverlays(LogIndex applied)
    {
        var overlays = View.Overlays;
        var kept = overlays.Length;
        while (kept > 0 && overlays[kept - 1].LastIndex <= applied && (kept > 1 || overlays[0].Bytes > OverlayRotationBytes)) kept--;
        if (kept < overlays.Length) store.ReplaceView(WithOverlays(overlays[..kept]));
    }

    private View WithOverlays(PartitionMemTable[] overlays) =>
        new(View.Generation, View.GcHorizon, overlays, View.Active, View.Frozen, View.Tables, View.Detached);

    private View WithDetached(PartitionMemTable? detached) =>
        new(View.Generation, View.GcHorizon, View.Overlays, View.Active, View.Frozen, View.Tables, detached);
}
