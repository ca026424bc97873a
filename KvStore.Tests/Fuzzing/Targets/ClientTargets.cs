using System.Buffers.Binary;
using System.Text;
using System.Text.Json;
using KvStore.Daemon.Ctl.Shared.Rollouts;
using KvStore.Protocol.Checksums;
using KvStore.Protocol.Client;
using KvStore.Protocol.Fallback;
using KvStore.Protocol.Hosting;
using KvStore.Tests.Manual;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>What the client packages decode for an application: its connection, and values that other programs may have written.</summary>
internal static class ClientTargets
{
    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "client-connection",
            Covers = ["KvClientOptions.Parse"],
            Valid = random => Encoding.UTF8.GetBytes(random.Next(2) == 0 ? "a:1, [::1]:7400" : $"kvd://shop:c07d1be2@a,b:7400/{new string('A', 43)}"),
            Read = bytes => Decoded.Of(Encoding.UTF8.GetBytes(string.Join(',', KvClientOptions.Parse(Encoding.UTF8.GetString(bytes.Span)).Endpoints))),
            Refuses = [typeof(FormatException)],
            BytesPerByte = 4000,
        },
        new DecoderTarget
        {
            Name = "client-fallback-state",
            Covers = ["FallbackState.Decode"],
            Valid = random => new FallbackState(new((UInt128)random.NextInt64(), true), default, new(1, 2, 3)).Encode(),
            Read = bytes =>
                FallbackState.Decode(bytes.Span) is { } state ? Decoded.Of(state.Encode()) : Decoded.Refused,
            Checksums = EndWithChecksum,
            RoundTrips = true,
            BytesPerByte = 100,
        },
        new DecoderTarget
        {
            Name = "client-fallback",
            Covers = ["FallbackCopy.Decode"],
            Valid = random => new FallbackCopy(
                (UInt128)random.NextInt64(), DateTimeOffset.FromUnixTimeSeconds(random.Next()),
                [[new("a/key"u8.ToArray(), new byte[random.Next(40)], default, null)], []]).Encode()!,
            Read = bytes => FallbackCopy.Decode(bytes.Span) is { } copy ? Decoded.Of(copy.Encode()!) : Decoded.Refused,
            Checksums = EndWithChecksum,
            RoundTrips = true,
            BytesPerByte = 100,
        },
        new DecoderTarget
        {
            Name = "client-turn",
            Covers = ["TurnRecord.Decode"],
            Valid = random => new TurnRecord(new((ulong)random.Next(), "host", "a.service", "a", 7, 5), 9).Encode(),
            Read = bytes => TurnRecord.Decode(bytes) is { } turn ? Decoded.Of(turn.Encode()) : Decoded.Refused,
            StatedBytes = 1 << 20,
        },
        new DecoderTarget
        {
            Name = "client-json",
            Covers = ["JsonValues.Decode"],
            Valid = random => JsonValues.Encode(new User("Ada é😀", random.Next()), AppJson.Default.User).ToArray(),
            Read = bytes => Decoded.Of(Encoding.UTF8.GetBytes($"{JsonValues.Decode(bytes.Span, AppJson.Default.User, "k")}")),
            Refuses = [typeof(JsonException)],
            StatedBytes = 1 << 20,
        },
        new DecoderTarget
        {
            Name = "client-cache-entry",
            Covers = [],
            Valid = random => new CacheEntry((ulong)random.Next(), (ulong)random.NextInt64(), "value"u8.ToArray()).Encode(),
            Read = bytes => CacheEntry.Decode(bytes) is { } entry ? Decoded.Of(entry.Encode()) : Decoded.Refused,
            RoundTrips = true,
        },
    ];

    private static void EndWithChecksum(Span<byte> bytes)
    {
        if (bytes.Length >= 4) BinaryPrimitives.WriteUInt32LittleEndian(bytes[^4..], Crc32C.Of(bytes[..^4]));
    }
}
