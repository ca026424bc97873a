using System.Security.Cryptography;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Fallback;

/// <summary>
/// The content of FILE.command, which names the command line that has proven FILE. Release 0.6 would ignore a
/// FILE.state with another field.
/// </summary>
internal static class ProvenCommand
{
    private const byte Version = 1;

    public static ReadOnlySpan<byte> Magic => "kvd-command"u8;

    public static byte[] Encode(IReadOnlyList<byte[]> words)
    {
        using var command = new FrameBuffer();
        var writer = new WireWriter(command);
        foreach (var word in words) writer.Bytes32(word);
        writer.Complete();
        return [.. Magic, Version, .. SHA256.HashData(command.Written)];
    }
}
