using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Fallback;

/// <summary>
/// The content of FILE.command, which names the command line that has proven FILE, and how long it took to start.
/// Release 0.6 would ignore a FILE.state with another field.
/// </summary>
internal static class ProvenCommand
{
    private const byte Version = 1;

    public static ReadOnlySpan<byte> Magic => "kvd-command"u8;

    public static byte[] Encode(IReadOnlyList<byte[]> words, TimeSpan? startTime = null)
    {
        using var command = new FrameBuffer();
        var writer = new WireWriter(command);
        foreach (var word in words) writer.Bytes32(word);
        writer.Complete();
        var time = new byte[startTime is null ? 0 : sizeof(uint)];
        if (startTime is { TotalMilliseconds: var ms }) BinaryPrimitives.WriteUInt32LittleEndian(time, (uint)ms);
        return [.. Magic, Version, .. SHA256.HashData(command.Written), .. time];
    }

    public static TimeSpan? StartTimeIn(ReadOnlySpan<byte> content) =>
        content.Length == Magic.Length + sizeof(byte) + SHA256.HashSizeInBytes + sizeof(uint)
            ? TimeSpan.FromMilliseconds(BinaryPrimitives.ReadUInt32LittleEndian(content[^sizeof(uint)..]))
            : null;
}
