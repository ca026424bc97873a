using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Framework.Children;
using KvStore.Daemon.Input;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Framework.Secrets;

/// <summary>Reads the keys of an identity file. The user types its passphrase once, unless the file changes.</summary>
internal sealed class IdentityFile(string path, PipedProgram age)
{
    /// <summary>As much as age reads.</summary>
    private const int MaxBytes = 16 << 20;

    /// <summary>The base64 of OpenSSH's magic string and of the cipher "none".</summary>
    private const string PlainSshKey = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";

    private byte[] _stored = [];
    private byte[] _keys = [];

    /// <returns>Null if age can read the file as it is.</returns>
    /// <exception cref="IOException">The file is gone or damaged, or the passphrase is wrong.</exception>
    public async Task<byte[]?> KeysAsync(CancellationToken cancellation)
    {
        await using var file = InputFile.OpenRead(path);
        var stored = new byte[Math.Min(file.Length, MaxBytes)];
        await file.ReadExactlyAsync(stored, cancellation);
        if (!stored.AsSpan().SequenceEqual(_stored))
        {
            _keys = await UnlockAsync(stored, cancellation);
            _stored = stored;
        }

        return _keys.AsSpan().SequenceEqual(stored) ? null : _keys;
    }

    /// <summary>age refuses a byte order mark, UTF-16, and blanks around a key.</summary>
    private static string TextOf(byte[] file) => string.Join(
        '\n',
        TextFile.Searchable(file).TrimStart().ReplaceLineEndings("\n").Split('\n', StringSplitOptions.TrimEntries));

    private static bool IsLockedSshKey(string text) =>
        text.StartsWith("-----BEGIN OPENSSH PRIVATE KEY-----", StringComparison.Ordinal)
            ? !text.Contains(PlainSshKey, StringComparison.Ordinal)
            : text.Contains("\nProc-Type: 4,ENCRYPTED", StringComparison.Ordinal);

    private async Task<byte[]> UnlockAsync(byte[] stored, CancellationToken cancellation)
    {
        if (AgeFile.Of(stored) is { } locked)
        {
            if (locked.Damage is { } damage) throw new IOException($"the identity {damage}");
            return Encoding.UTF8.GetBytes(TextOf(await age.RunAsync(["--decrypt"], locked.Binary, cancellation)));
        }

        var text = TextOf(stored);
        if (!IsLockedSshKey(text)) return Encoding.UTF8.GetBytes(text);
        if (PipedProgram.Find("ssh-keygen") is not { } keygen) return stored;

        // With a display, ssh-keygen would look for a graphical prompt, because its input is a pipe.
        keygen = keygen with { Unset = ["DISPLAY", "WAYLAND_DISPLAY"] };
        using var copy = new MemoryFile(Encoding.UTF8.GetBytes($"{text}\n"));
        await keygen.RunAsync(["-p", "-N", "", "-f", copy.Location], default, cancellation);
        return InputFile.ReadBytes(copy.Location);
    }
}
