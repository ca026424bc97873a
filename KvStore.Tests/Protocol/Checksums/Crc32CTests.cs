using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Checksums;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Checksums;

[TestFixture]
internal sealed class Crc32CTests
{
    /// <summary>RFC 3720, appendix B.4, and the check value of the CRC catalogue.</summary>
    [Test]
    public void Known_answers()
    {
        Crc32C.Of([]).ShouldBe(0u);
        Crc32C.Of(new byte[32]).ShouldBe(0x8A9136AAu);
        Crc32C.Of(Enumerable.Repeat((byte)0xFF, 32).ToArray()).ShouldBe(0x62A8AB43u);
        Crc32C.Of(Enumerable.Range(0, 32).Select(i => (byte)i).ToArray()).ShouldBe(0x46DD794Eu);
        Crc32C.Of(Enumerable.Range(0, 32).Select(i => (byte)(31 - i)).ToArray()).ShouldBe(0x113FDB5Cu);
        Crc32C.Of(Encoding.ASCII.GetBytes("123456789")).ShouldBe(0xE3069283u);
    }

    [Test]
    public void Every_length_and_split_gives_what_the_definition_says()
    {
        var bytes = new byte[300];
        new Prng(1).Fill(bytes);
        for (var length = 0; length <= bytes.Length; length++)
        {
            var expected = Defined(0, bytes.AsSpan(0, length));
            Crc32C.Of(bytes.AsSpan(0, length)).ShouldBe(expected, $"length {length}");
            var split = length / 3;
            Crc32C.Append(Crc32C.Of(bytes.AsSpan(0, split)), bytes.AsSpan(split, length - split)).ShouldBe(expected, $"length {length} split {split}");
        }

        Crc32C.Append(123, BitConverter.ToUInt64(bytes)).ShouldBe(Defined(123, bytes.AsSpan(0, 8)));
    }

    [Test]
    public void Long_inputs_match_the_bitwise_definition()
    {
        var bytes = new byte[100_000];
        new Prng(2).Fill(bytes);
        foreach (var length in new[] { 12_287, 12_288, 12_289, 24_576, 99_999 })
        {
            for (var start = 0; start < 2; start++)
                Crc32C.Append(7, bytes.AsSpan(start, length)).ShouldBe(Defined(7, bytes.AsSpan(start, length)), $"{length} from {start}");
        }
    }

    private static uint Defined(uint crc, ReadOnlySpan<byte> bytes)
    {
        crc = ~crc;
        foreach (var next in bytes)
        {
            crc ^= next;
            for (var bit = 0; bit < 8; bit++) crc = (crc & 1) != 0 ? 0x82F63B78 ^ (crc >> 1) : crc >> 1;
        }

        return ~crc;
    }
}
