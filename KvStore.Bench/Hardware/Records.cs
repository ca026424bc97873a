using System.Security.Cryptography;

namespace KvStore.Bench.Hardware;

/// <summary>A range of keys, with values that differ and do not compress.</summary>
internal sealed record Records(int First, int Count, int ValueBytes)
{
    private const int SmallKeys = 1_000;

    private static readonly KeySpace Keys = new(SmallKeys + 100_000, 0);
    private static readonly byte[] Noise = RandomNumberGenerator.GetBytes(16 << 20);

    /// <summary>Every cluster has these from its start.</summary>
    public static Records Small { get; } = new(0, SmallKeys, 256);

    /// <summary>Up to 100,000 other records.</summary>
    public static Records Large(int count, int valueBytes) => new(SmallKeys, count, valueBytes);

    public ReadOnlyMemory<byte> Key(int number) => Keys[First + number];

    public ReadOnlyMemory<byte> AnyKey() => Key(Random.Shared.Next(Count));

    public ReadOnlyMemory<byte> AnyValue() => Noise.AsMemory(Random.Shared.Next(Noise.Length - ValueBytes), ValueBytes);
}
