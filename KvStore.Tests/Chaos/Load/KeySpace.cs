using System.Globalization;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Chaos.Load;

/// <summary>
/// Chooses the keys. All clients move to fresh keys periodically, so that a key's history stays short enough to check; the old keys stay unchanged and are
/// verified at the end. Classes: s is only written strongly, m either way, t expires.
/// </summary>
internal sealed class KeySpace(ChaosJournal journal, ulong seed)
{
    public const int KeysPerClass = 12;

    /// <summary>The first letters of the keys.</summary>
    public const string Classes = "smt";

    /// <summary>Half of the fast puts choose among so many. Few others write these keys, so that it is plain what must be there in the end.</summary>
    private const int KeysOfFastPuts = 100;

    private const long EpochNs = 10_000_000_000;

    private readonly byte[] _noise = Noise(seed);

    private int Epoch => (int)(journal.NowNs / EpochNs);

    /// <summary>A key that is written now.</summary>
    public string Draw(Operation operation, Prng random)
    {
        var letter = operation switch
        {
            Operation.FastPut or Operation.FastDelete or Operation.FastBatchPut => 'm',
            Operation.PutForAWhile => 't',
            _ => random.Next(5) switch { 0 => 't', 1 => 'm', _ => 's' },
        };

        // What is old is only read.
        var isRead = operation is Operation.QuorumGet or Operation.LocalGet or Operation.QuorumGetOfMany or Operation.LocalGetOfMany;
        var keys = operation == Operation.FastPut && random.Chance(1, 2) ? KeysOfFastPuts : KeysPerClass;
        var epoch = isRead && random.Chance(1, 8) ? random.Next(Epoch + 1) : Epoch;
        return string.Create(CultureInfo.InvariantCulture, $"{PrefixOf(letter, epoch)}{random.Next(keys)}");
    }

    /// <summary>What the keys of a class have in common now.</summary>
    public string DrawPrefix(Prng random) => PrefixOf(Classes[random.Next(Classes.Length)], Epoch);

    /// <summary>The value that tells a write from all others, with a tail so that tables and logs grow.</summary>
    public byte[] Padded(string value, Prng random)
    {
        var length = random.Next(20) switch { 0 => random.Next(_noise.Length), < 8 => random.Next(4_000), _ => random.Next(40) };
        return TaggedValue.Of(value, _noise.AsSpan(random.Next(_noise.Length - length + 1), length));
    }

    private static string PrefixOf(char letter, int epoch) => string.Create(CultureInfo.InvariantCulture, $"{letter}{epoch}.");

    /// <summary>Returns random capital letters, so that the value counts as text.</summary>
    private static byte[] Noise(ulong seed)
    {
        var (random, noise) = (new Prng(seed), new byte[60_000]);
        for (var i = 0; i < noise.Length; i++) noise[i] = (byte)('A' + random.Next(26));
        return noise;
    }
}
