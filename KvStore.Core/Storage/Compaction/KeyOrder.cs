namespace KvStore.Core.Storage.Compaction;

/// <summary>Checks that storage keys strictly ascend.</summary>
internal sealed class KeyOrder
{
    private byte[] _last = [];
    private int _lastBytes;

    /// <summary>Empty before the first key.</summary>
    public ReadOnlySpan<byte> Last => _last.AsSpan(0, _lastBytes);

    /// <summary>Returns false if the key is not greater than the last one.</summary>
    public bool TryAdvance(ReadOnlySpan<byte> key)
    {
        if (key.SequenceCompareTo(Last) <= 0) return false;
        if (_last.Length < key.Length) _last = new byte[2 * key.Length];
        key.CopyTo(_last);
        _lastBytes = key.Length;
        return true;
    }
}
