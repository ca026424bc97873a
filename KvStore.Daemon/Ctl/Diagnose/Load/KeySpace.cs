using System.Buffers;
using System.Buffers.Text;

namespace KvStore.Daemon.Ctl.Diagnose.Load;

/// <summary>All keys of a load in one array, `bench-0000000042`, and the one value that it writes: nothing is made for each operation.</summary>
internal sealed class KeySpace
{
    private const int KeySize = 16;

    private readonly byte[] _bytes;
    private readonly byte[] _value;

    public KeySpace(int keys, int valueSize)
    {
        Count = keys;
        _bytes = GC.AllocateUninitializedArray<byte>(keys * KeySize);
        for (var i = 0; i < keys; i++)
        {
            var key = _bytes.AsSpan(i * KeySize, KeySize);
            "bench-"u8.CopyTo(key);
            Utf8Formatter.TryFormat(i, key[6..], out _, new StandardFormat('D', KeySize - 6));
        }

        // Letters in no order, because the store compresses what repeats.
        _value = new byte[valueSize];
        var random = new LoadRandom(1);
        for (var i = 0; i < valueSize; i++) _value[i] = (byte)('a' + random.Next(26));
    }

    public int Count { get; }

    public ReadOnlyMemory<byte> Value => _value;

    public ReadOnlyMemory<byte> this[int number] => _bytes.AsMemory(number * KeySize, KeySize);
}
