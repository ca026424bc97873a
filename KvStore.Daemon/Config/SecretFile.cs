using System.Buffers;
using System.Security.Cryptography;

namespace KvStore.Daemon.Config;

/// <summary>A file with one secret of 32 bytes, in hexadecimal or base64. No message repeats its content.</summary>
internal static class SecretFile
{
    public const int Bytes = 32;

    /// <summary>The name of the cluster's secret in systemd's LoadCredential=.</summary>
    public const string CredentialName = "cluster.secret";

    private const string Remedy = "'kvctl cluster new-secret' prints a valid one";

    /// <summary>The order of the curve P-256. A cluster's secret is its private key, which must be below that.</summary>
    private static readonly byte[] s_order = Convert.FromHexString("ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551");

    public static string TextOf(ReadOnlySpan<byte> secret) => Convert.ToHexStringLower(secret);

    public static byte[] Draw()
    {
        while (true)
            if (RandomNumberGenerator.GetBytes(Bytes) is var secret && IsValid(secret)) return secret;
    }

    /// <exception cref="ConfigException">The file cannot be read, other users may read it, or it has no valid secret.</exception>
    public static byte[] Read(string path)
    {
        try
        {
            var lines = ConfigText.Read(path).Split('\n', '\r');
            var text = string.Concat(lines.Select(line => line.Split('#', 2)[0].Trim()));
            if (File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead))
                throw Refuse(path, $"all users may read it. Type 'sudo chmod o= {path}', and use a new secret if this host has other users");
            return Parse(text) switch
            {
                null => throw Refuse(path, $"it must hold {2 * Bytes} hexadecimal digits, or {Bytes} bytes in base64, besides # comments. {Remedy}"),
                { Length: not Bytes } other => throw Refuse(path, $"the secret has {other.Length} bytes, and must have {Bytes}. {Remedy}"),
                var secret => IsValid(secret) ? secret : throw Refuse(path, $"the secret is not random. {Remedy}"),
            };
        }
        catch (FormatException e)
        {
            throw Refuse(path, $"{e.Message}. {Remedy}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Refuse(path, e is UnauthorizedAccessException ? $"the user {Environment.UserName} may not read it" : e.Message);
        }
    }

    /// <summary>Returns why <see cref="Read"/> would fail, or null.</summary>
    public static string? ProblemOf(string path)
    {
        try
        {
            _ = Read(path);
            return null;
        }
        catch (ConfigException problem)
        {
            return problem.Message;
        }
    }

    private static byte[]? Parse(string text)
    {
        var bytes = new byte[text.Length];
        if (Convert.FromHexString(text, bytes, out _, out var written) == OperationStatus.Done) return bytes[..written];
        return Convert.TryFromBase64String(text, bytes, out written) ? bytes[..written] : null;
    }

    /// <summary>A placeholder such as 0000... or 0101... has few different bytes. A random secret has about 30.</summary>
    private static bool IsValid(byte[] secret) => secret.Distinct().Count() > Bytes / 2 && secret.AsSpan().SequenceCompareTo(s_order) < 0;

    private static ConfigException Refuse(string path, string why) => new($"the secret file {ConfigText.Excerpt(path)} cannot be used: {why}");
}
