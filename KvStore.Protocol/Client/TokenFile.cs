using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// A file that holds one <see cref="ConnectionString"/>: alone, in a line such as <c>KVCTL_ENDPOINTS='kvd://...'</c>, or in the JSON of `kvctl token create`.
/// Lines that begin with # are comments. No error repeats any of the file, because it holds a secret.
/// </summary>
internal static class TokenFile
{
    private const int MaxBytes = 64 << 10;

    /// <exception cref="FormatException">The file cannot be read, or does not hold exactly one connection string.</exception>
    public static ConnectionString Read(string path)
    {
        if (path.Contains(ConnectionString.Scheme, StringComparison.Ordinal))
            throw new FormatException($"expected the path of a file, but got a connection string: put that into {ConnectionSource.EndpointsVariable}");
        if (path.Length == 0) throw new FormatException("the path is empty");
        try
        {
            using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
            var bytes = new byte[MaxBytes + 1];
            return Parse(bytes.AsSpan(0, file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)));
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            var reason = e switch
            {
                FileNotFoundException or DirectoryNotFoundException => "no such file",
                UnauthorizedAccessException when Directory.Exists(path) => "it is a directory",
                UnauthorizedAccessException => "this user may not read it. In a systemd unit, pass it with LoadCredential=kvd:PATH",
                _ => e.Message,
            };
            var message = SecretMask.Hide($"token file '{path}': {reason}");
            throw new FormatException(message, SecretMask.HasSecret(path) ? null : e);
        }
    }

    /// <exception cref="FormatException">The bytes do not hold exactly one connection string.</exception>
    public static ConnectionString Parse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > MaxBytes) throw new FormatException($"it is larger than {MaxBytes >> 10} KiB. Check that this is the right file");
        return Parse(TextFile.Decode(bytes));
    }

    /// <exception cref="FormatException">The text does not hold exactly one connection string.</exception>
    public static ConnectionString Parse(string text)
    {
        var found = text.Split('\r', '\n').Where(line => line.TrimStart() is not ['#' or ';', ..]).SelectMany(ConnectionStringsIn).Distinct().ToList();
        return found switch
        {
            [var only] => ConnectionString.Parse(only),
            [] when text.Trim().Length == 0 => throw new FormatException("it is empty. Save the output of 'kvctl token create' in it"),
            [] => throw new FormatException($"it has no {ConnectionString.Scheme} connection string. Save the output of 'kvctl token create' in it"),
            _ => throw new FormatException($"it has {found.Count} connection strings. Keep one"),
        };
    }

    private static IEnumerable<string> ConnectionStringsIn(string line) => line.Replace(", ", ",", StringComparison.Ordinal)
        .Split(ConnectionString.Scheme).Skip(1)
        .Select(rest => ConnectionString.Scheme + string.Concat(rest.TakeWhile(letter => letter is > ' ' and <= '~' and not ('"' or '\'' or '`' or ';'))));
}
