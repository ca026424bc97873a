using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Replays the intact batches that a <see cref="CorruptionSurvey"/> finds. A gap may have truncated or released anything, so each run of consecutive
/// batches gets a receiver of its own, which starts with the last known hard states.
/// </summary>
/// <param name="begin">Returns an empty receiver.</param>
internal sealed class LogSalvage(Func<IWalReplay> begin)
{
    private readonly Dictionary<PartitionId, HardStateRecord> _states = [];
    private IWalReplay? _target;
    private Lsn _next;

    public void OnSegment(IEnumerable<GroupState> groups)
    {
        foreach (var group in groups) _states[group.Partition] = group.HardState;
    }

    /// <exception cref="WalRefusedException">A newer release wrote a record.</exception>
    public void OnBatch(ulong segment, int offset, in BatchHeader header, ReadOnlySpan<byte> batch)
    {
        if (!LogReplay.IsWellFormed(batch, header)) return;
        if (_target is null || header.FirstLsn != _next)
        {
            _target = begin();
            foreach (var (partition, state) in _states) _target.OnHardState(partition, new Lsn(header.FirstLsn.Value - 1), state);
        }

        for (var records = new RecordEnumerator(batch[BatchHeader.Bytes..]); records.MoveNext();)
        {
            if (records.Header.Type == WalRecordType.HardState) _states[records.Header.Partition] = RecordPayload.HardState(records.Payload);
            LogReplay.Deliver(_target, records.Header, records.Payload, new WalAddress(segment, offset + BatchHeader.Bytes + records.Offset));
        }

        _next = new Lsn(header.LastLsn.Value + 1);
    }
}
